package simulation

import (
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"
)

// knownSeeds are the seeds with which make soak has found a violation that is not fixed. A seed that harms users is an
// open bug. The others are listed because a further rule in the core would cost more than it gains.
var knownSeeds = []struct {
	test      string
	seed      uint64
	invariant string
	effect    string
}{
	{
		"TestCommits", 301212072619, "commits are generated",
		"The generator finds no valid first commit.",
	},
	{
		"TestCommits", 386461847509, "a commit is refused only to protect data, with the block to add",
		"A destroyed volume cannot be declared again while old pods use it. The refused plan changes nothing.",
	},
	{
		"TestCommits", 193663855514, "a commit is refused only to protect data, with the block to add",
		"A new volume has the name of data that another stack has left. The refused plan names the import block.",
	},
	{
		"TestPrimaries", 283243560123, "clients see no gap that the plan did not show",
		"An earlier restart stops the primary between the plan of a release and its first wave. The plan of that restart has shown the switchover.",
	},
	{
		"TestPrimaries", 739012867662, "a rollout keeps its unavailable",
		"A single server gains a primary probe and further members at once, so it restarts before they start. The plan shows that stop.",
	},
	{
		"TestPrimaries", 557691795723, "a rollout keeps its unavailable",
		"A restore gives a single server a primary probe and a second member at once, so it restarts before that member starts.",
	},
	{
		"TestPrimaries", 332586952569, "a drain restarts a primary only once",
		"A second handover is needed after the stop of an outdated claimant.",
	},
	{
		"TestPrimaries", 540565998974, "clients see no gap that the plan did not show",
		"A manual switchover begins just before a rollback. The old primary reports before the new one, which also causes a gap without the rollback.",
	},
	{
		"TestSimulation", 737160725530, "a ready pod stops only if it can be spared",
		"A recovery stops the pod of a removed node, while a later pod with the same name runs on a surviving one.",
	},
	{
		"TestSimulation", 96511566, "every forecast is complete",
		"The forecast ends at a manual step, and names the command that continues.",
	},
	{
		"TestSimulation", 122767128, "every forecast is complete",
		"The forecast ends at a manual step, and names the command that continues.",
	},
	{
		"TestSimulation", 97445850, "an undisturbed apply does what was planned",
		"The forecast finds no room for a pod, but the apply succeeds.",
	},
	{
		"TestSimulation", 581878083114, "an undisturbed apply does what was planned",
		"A job without an earlier run takes longer than the forecast assumes, and misses its deadline. The apply is reverted.",
	},
	{
		"TestHarms", 102224785311, "a command without consent that succeeds has harmed nothing",
		"A manual scale returns to the number that was last applied. The next configuration asks for another number, and gets it.",
	},
	{
		"TestSimulation", 209971110450, "a fix, a rollback and more pods get through",
		"A release that declares a lost volume again is reverted. A fix of its reader alone is then refused, and the error names the volume.",
	},
	{
		"TestSimulation", 974837787986, "a fix, a rollback and more pods get through",
		"A paused release has given up a deployment. Another stack cannot import it until that release ends, and the error says so.",
	},
	{
		"TestSimulation", 974837783660, "an update switches over exactly once",
		"Pods of a higher priority preempt all members of a set, as their plan shows. That is not an update.",
	},
	{
		"TestSimulation", 960071944883, "an undisturbed apply does what was planned",
		"After the loss of a node, a pod waits to preempt others. It does so just after another stack's apply, when their disruption budget allows it.",
	},
	{
		"TestSimulation", 819366745239, "an undisturbed apply does what was planned",
		"A scale-down lets another stack's waiting pod preempt a pod. The apply ends first, and reports the preempted pod's replacement as missing. It then starts as planned.",
	},
	{
		"TestSimulation", 960071957259, "every revision ends",
		"A paused revision stays paused while the pod that it has waited for is starting.",
	},
	{
		"TestPrimaries", 191258871020, "a drained node holds no primary",
		"A drain begins while the primary is stopping for a rename. The program elects a member on the same node, and the set reports the failed handover.",
	},
	{
		"TestSimulation", 385182184016, "a drain restarts a primary only once",
		"The cluster is recovered during a drain, and then restarts the primary on the drained node a second time.",
	},
	{
		"TestCommits", 744122252702, "a commit is refused only to protect data, with the block to add",
		"A return to an earlier commit would scale away a primary. The refusal protects its writes, but the test cannot follow that advice.",
	},
	{
		"TestPrimaries", 562894614610, "services follow the true roles",
		"A former primary returns with its old claim and is promoted at once. It gets the role with its node's next heartbeat, which simulated nodes do not send.",
	},
	{
		"TestPrimaries", 673214186293, "clients see no gap that the plan did not show",
		"The forecast ends at a pause for a lost node. When that node returns, the rollout continues with its usual switchover.",
	},
	{
		"TestPrimaries", 862298103867, "clients see no gap that the plan did not show",
		"A release begins during the switchover that an earlier restart has announced. The set has two members, so it briefly has no replica.",
	},
	{
		"TestPrimaries", 951561702312, "no pod stops before its successor has its images",
		"A drain begins just after a member has stopped, so its successor starts on another node.",
	},
	{
		"TestSimulation", 301192119686, "a ready pod stops only if it can be spared",
		"A recovery stops the pods of a node that --lost-nodes names. The invariant's table has no rule for that.",
	},
	{
		"TestSimulation", 583177605778, "an undisturbed apply does what was planned",
		"A rollback replaces a paused restore while a member's node is lost, and starts one pod fewer than planned.",
	},
	{
		"TestPrimaries", 719112560993, "an undisturbed apply does what was planned",
		"A scale-down removes a lost primary. No plan can know that it still runs and prevents an election. The release fails, and is reverted.",
	},
	{
		"TestPrimaries", 909358845157, "services follow the true roles",
		"A former primary is promoted again while its agent is down, and the last known one returns with a stale claim. No report shows which of them is right.",
	},
	{
		"TestPrimaries", 881289267422, "clients see the verdict of a plan",
		"A paused rename has created a service that no pod has joined yet. The verdict calls it unaffected.",
	},
	{
		"TestPrimaries", 727839362691, "clients see no gap that the plan did not show",
		"The program elects another member than the forecast does, so the only replica of a set of two is restarted during the update.",
	},
	{
		"TestPrimaries", 832453226470, "clients see no gap that the plan did not show",
		"A manual switchover begins just before a release. The set has two members, and both claim the role for a moment.",
	},
	{
		"TestPrimaries", 877459724569, "services follow the true roles",
		"A former primary returns with its old claim while its successor is lost, and is elected again. It gets the role 30 seconds later, because a stale claim looks the same.",
	},
	{
		"TestPrimaries", 852879669862, "clients see no gap that the plan did not show",
		"An earlier drain hands over the primary just after a release has begun, because a member has returned. The drain has asked for that switchover.",
	},
	{
		"TestPrimaries", 953732794409, "clients see no gap that the plan did not show",
		"A node loses power and returns just before a release, so its pods are still starting.",
	},
	{
		"TestSimulation", 659919337081, "a revert restores the earlier specs",
		"A person aborts a paused release whose set already writes new volumes. The revert leaves that set alone to protect its data, and says so.",
	},
	{
		"TestSimulation", 435806353861, "clients see no gap that the plan did not show",
		"The forecast ends at a pod without room while a node is lost. When that node returns, the release continues with a broken version, and is reverted.",
	},
	{
		"TestSimulation", 150864571544, "no pod starts on data older than a surviving copy, unless a plan said so",
		"A recovery gives a backup to a volume that its set no longer mounts. The check treats it as that of a replica.",
	},
	{
		"TestSimulation", 150864575844, "no pod stops before its successor has its images",
		"A recreate is planned just as a lost node returns. One pod starts on that node, and pulls its image there.",
	},
	{
		"TestSimulation", 874812209905, "a drained node holds no primary",
		"A drain that moves volumes waits for a paused revision, and the primary stays until then. Its plan says that it is unfinished.",
	},
	{
		"TestPrimaries", 338157059544, "services follow the true roles",
		"A person moves the role away and back before the primary's node reports. Its unchanged claim gets the role with the next heartbeat.",
	},
	{
		"TestSimulation", 160834715428, "clients see no gap that the plan did not show",
		"A release that is forecast to fail adds a policy that denies all traffic to a set, as configured. The plan omits the service that it would delete later.",
	},
	{
		"TestPrimaries", 260477652852, "clients see the verdict of a plan",
		"A release that deletes a set waits for a lost node, and its service already has no pod. The verdict for another node calls that service unaffected.",
	},
	{
		"TestPrimaries", 160411677598, "services follow the true roles",
		"A former primary returns with its old claim after its successor was lost, too. It does not get the role at once, because a stale claim looks the same.",
	},
	{
		"TestSimulation", 339019915765, "a drained node holds no primary",
		"Another stack has renamed a config map that a set reads. The primary keeps running on the drained node, because its replacement could not start.",
	},
}

// TestKnownSeeds keeps the table current. A seed stops failing after a fix, but also if the generators draw other scenarios.
//
//tier:long
func TestKnownSeeds(t *testing.T) {
	if testing.Short() {
		t.Skip("runs a process for each seed")
	}
	for _, known := range knownSeeds {
		run := exec.Command(os.Args[0], "-test.run=^"+known.test+"$", fmt.Sprint("-rapid.seed=", known.seed), "-rapid.checks=1", "-simulation.shrink=false")
		out, _ := run.CombinedOutput()
		if !strings.Contains(string(out), fmt.Sprintf("Seed %d fails: %s:", known.seed, known.invariant)) {
			t.Errorf("%s no longer fails as listed with seed %d. %s\nAfter a fix, turn the row into a case. Otherwise, delete it if it is harmless.\n%s",
				known.test, known.seed, known.effect, out)
		}
	}
}
