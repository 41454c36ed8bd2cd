package clusters

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/timing"
	"github.com/berthdev/berth/cmd/internal/e2e/lab"
)

const (
	masterData = "/var/lib/berth/master"
	nodeData   = "/var/lib/berth/node"

	// toleratedOutage is how long after a fault new requests may fail.
	toleratedOutage = 15 * time.Second
	// requestTimeout is short, because a connection to a dead pod would otherwise succeed once the node has noticed.
	requestTimeout = 3 * time.Second

	flapDown, flapUp = 20 * time.Second, 8 * time.Second
)

// faultTarget selects a machine by the role of its master, and says which of its parts stay healthy.
type faultTarget struct {
	name                 string
	leader               bool
	nodeOnly, masterOnly bool
}

var (
	onLeader          = faultTarget{name: "leader", leader: true}
	onFollower        = faultTarget{name: "follower"}
	onNode            = faultTarget{name: "node", nodeOnly: true}
	onLeadingMaster   = faultTarget{name: "leading_master", leader: true, masterOnly: true}
	onFollowingMaster = faultTarget{name: "following_master", masterOnly: true}
)

// halfAliveCells are the cases of the drill. The cuts drop packets silently, and leave the balancer's path intact.
var halfAliveCells = []struct {
	target faultTarget
	name   string
	fault  machineFault
}{
	// These faults hit a whole machine. Its disk has the data of the master and the node, and the journal.
	{onLeader, "dead", powerCut},
	{onLeader, "cut_from_masters", controlPortsCut},
	{onLeader, "cut_from_peers", podTrafficCut},
	{onLeader, "frozen", frozenMachine},
	{onLeader, "disk_full", fullDisk("/var")},
	{onLeader, "disk_hung", hungDisk("/var")},
	{onLeader, "flapping", linkDown.flapping()},

	{onFollower, "dead", powerCut},
	{onFollower, "cut_from_masters", controlPortsCut},
	{onFollower, "cut_from_peers", podTrafficCut},
	{onFollower, "cut_from_both", controlPortsCut.and(podTrafficCut).blinding()},
	{onFollower, "frozen", frozenMachine},
	{onFollower, "disk_full", fullDisk("/var")},
	{onFollower, "disk_hung", hungDisk("/var")},
	{onFollower, "flapping", linkDown.flapping()},

	// These leave all three masters healthy.
	{onNode, "dead", killedNode},                      // the agent, containerd and the pods are killed, but the kernel answers
	{onNode, "cut_from_masters", agentCut},            // also from the master on its own machine
	{onNode, "cut_from_peers", incomingPodTrafficCut}, // as by a new firewall
	{onNode, "frozen", frozenNode},                    // the agent, containerd and the pods
	{onNode, "disk_full", fullDisk(nodeData)},
	{onNode, "disk_hung", hungDisk(nodeData)},
	{onNode, "flapping", agentCut.and(podTrafficCut).and(ingressCut).flapping()}, // all traffic but the master's

	// These hit only a master that the node of another machine watches. No request at all may fail.
	{onFollowingMaster, "cut_from_masters", raftCut},
	{onFollowingMaster, "disk_hung", hungDisk(masterData)},
	{onLeadingMaster, "disk_hung", hungDisk(masterData)},
}

// TestHalfAliveDrill breaks one of three machines during a release, and repairs it afterwards. Clients request the site
// through the balancer, and through its service on the other machines. Each cell has its own lab.
//
//tier:drill 15m alone
func TestHalfAliveDrill(t *testing.T) {
	for _, cell := range halfAliveCells {
		t.Run(cell.target.name+"/"+cell.name, func(t *testing.T) {
			t.Parallel()
			site := startDrillSite(t, lab.Options{Disk: cell.fault.disk}, "")
			d := &halfAliveDrill{drillSite: site, target: cell.target, failure: cell.fault}
			d.run()
		})
	}
}

// halfAliveDrill is the run of one cell.
type halfAliveDrill struct {
	*drillSite
	target  faultTarget
	failure machineFault

	victim  *lab.Machine
	healthy []*lab.Machine
	broken  bool
}

const throughBalancer = "the site at the balancer"

func (d *halfAliveDrill) run() {
	d.chooseVictim()
	d.awaitSymptoms(false)
	d.startClients()
	d.awaitSpread(1)
	defer d.checkRequests()
	defer d.lift() // also after a failure, so that the victim's journal can be read

	release := d.startRelease()
	d.fault = d.inject()
	down := d.fault
	for range d.failure.flaps {
		time.Sleep(time.Until(down.Add(flapDown)))
		up := time.Now()
		d.lift()
		time.Sleep(time.Until(up.Add(flapUp)))
		down = d.inject()
	}
	time.Sleep(time.Until(down.Add(flapDown)))
	time.Sleep(time.Until(d.fault.Add(timing.NodeTimeout + 2*timing.Heartbeat)))
	applied := <-release
	d.events = append(d.events, lab.Event{Time: applied.End, Text: "the apply has ended"})
	if applied.Err != nil {
		d.t.Fatalf("the release has failed: %v", applied.Err)
	}
	d.checkFaultHolds()

	d.lift()
	d.victim.Await(masterHealth(d.victim, 200))
	d.AwaitBalanced()
	d.awaitSpread(2)
	d.checkOnlyNewRelease(applied.End)
}

func (d *halfAliveDrill) chooseVictim() {
	leader := d.Machines[0].Run("berth master list --jq '.[] | select(.leader) | .name'")
	i := slices.IndexFunc(d.Machines, func(m *lab.Machine) bool { return m.Name == leader })
	if i < 0 {
		d.t.Fatalf("the leader %q is not a machine of the lab", leader)
	}
	if !d.target.leader {
		i = (i + 1) % len(d.Machines)
	}
	d.victim = d.Machines[i]
	d.healthy = slices.Concat(d.Machines[i+1:], d.Machines[:i])
	d.note(fmt.Sprintf("%s leads, %s will fail, and %s will run the apply", leader, d.victim.Name, d.healthy[0].Name))
	if d.target.masterOnly {
		attachNode(d.healthy[0], d.victim)
		d.AwaitBalanced()
	}
}

func (d *halfAliveDrill) startClients() {
	service := d.serviceURL("web")
	start := func(client *lab.Client, url string) *lab.Recording {
		client.LimitWaits(requestTimeout)
		return client.StartReads(url)
	}
	d.recordings[throughBalancer] = start(d.Client, labSite)
	for _, m := range d.healthy {
		d.recordings["the service on "+m.Name] = start(m.Client(), service)
	}
}

// startRelease returns when the first new pod has answered. The channel gets the result of the apply.
func (d *halfAliveDrill) startRelease() <-chan lab.Result {
	began := d.note("the apply begins")
	ended := make(chan lab.Result, 1)
	go func() {
		_, err := d.healthy[0].Try("timeout --verbose --kill-after 10 5m berth -C site apply --auto-approve --var release=2")
		ended <- lab.Result{Start: began, End: time.Now(), Err: err}
	}()
	d.Eventually("the release is under way", func() error {
		if len(ended) > 0 {
			d.t.Fatalf("the apply has ended before the fault; its error is %v", (<-ended).Err)
		}
		if !slices.ContainsFunc(distinctAnswers(d.recordings[throughBalancer].Results()), isNewRelease) {
			return errors.New("no new pod has answered")
		}
		return nil
	})
	return ended
}

func isNewRelease(answer string) bool { return strings.HasPrefix(answer, "release=2 ") }

// inject returns the earliest time at which the fault can have begun.
func (d *halfAliveDrill) inject() time.Time {
	injected := d.note("FAULT of " + d.victim.Name)
	d.failure.inject(d.victim)
	d.broken = true
	d.awaitSymptoms(true)
	return injected
}

func (d *halfAliveDrill) lift() {
	if !d.broken {
		return
	}
	d.broken = false
	d.note("RETURN of " + d.victim.Name)
	d.failure.lift(d.victim)
	d.victim.PreferCPU() // a boot resets it
	d.awaitSymptoms(false)
}

func (d *halfAliveDrill) awaitSymptoms(want bool) {
	d.Eventually("the machine is in the state that the drill needs", func() error {
		for _, s := range d.failure.symptoms {
			if got := s.present(d.victim, d.healthy[0]); got != want {
				return fmt.Errorf("%q is %t on %s, want %t", s.name, got, d.victim.Name, want)
			}
		}
		return nil
	})
}

// checkFaultHolds checks that nothing has undone the fault, and that it affects the masters that it should.
func (d *halfAliveDrill) checkFaultHolds() {
	d.awaitSymptoms(true)
	for _, m := range d.healthy {
		m.Await(masterHealth(m, 200))
	}
	switch {
	case d.target.nodeOnly:
		d.healthy[0].Await(masterHealth(d.victim, 200))
	case d.target.masterOnly:
		d.healthy[0].Await(masterHealth(d.victim, 503))
	}
}

// awaitSpread waits until each client gets its answers from one pod of a release on each machine, and no other pod runs.
func (d *halfAliveDrill) awaitSpread(release int) {
	const enough = 30
	called := time.Now()
	var want []string
	for _, m := range d.Machines {
		want = append(want, fmt.Sprintf("release=%d node=%s ", release, m.Name))
	}
	d.Eventually("the pods are spread", func() error {
		for name, recording := range d.recordings {
			results := recording.Results().Since(called)
			if len(results) < enough {
				return fmt.Errorf("%s: only %d requests have ended", name, len(results))
			}
			if got := distinctAnswers(results[len(results)-enough:]); !slices.EqualFunc(got, want, strings.HasPrefix) {
				return fmt.Errorf("%s answers %q, want %q", name, got, want)
			}
		}
		return nil
	})
	for _, m := range d.Machines {
		m.Await("[ $(pgrep -xc whoami) = 1 ]")
	}
	d.note(fmt.Sprintf("each machine serves one pod of release %d", release))
}

// checkOnlyNewRelease checks that the healthy machines have used no old pod since the apply, not even at the return.
// The balancer must have left the victim within the tolerated outage, unless that cannot know that it is outdated.
func (d *halfAliveDrill) checkOnlyNewRelease(applied time.Time) {
	for name, recording := range d.recordings {
		old := slices.DeleteFunc(recording.Stop().Since(applied), func(r lab.Result) bool {
			// An apply ends when its last old pod is requested to stop, a moment before that leaves the service.
			leaving := r.Start.Sub(applied) < timing.Heartbeat && !strings.Contains(r.Body, "node="+d.victim.Name)
			return r.Err != nil || isNewRelease(r.Body) || leaving
		})
		if len(old) == 0 {
			continue
		}
		text := fmt.Sprintf("%s: old pods answer %d requests until %s: %q", name, len(old), d.offset(old[len(old)-1].Start), distinctAnswers(old))
		d.events = append(d.events, lab.Event{Time: old[0].Start, Text: text})
		late := old[len(old)-1].Start.After(d.fault.Add(toleratedOutage))
		if name != throughBalancer || late && !d.failure.blinds {
			d.t.Error(text)
		}
	}
}

func (d *halfAliveDrill) checkRequests() {
	from := d.fault.Add(toleratedOutage)
	if d.target.masterOnly {
		from = d.fault
	}
	for name, recording := range d.recordings {
		results := recording.Stop().Since(from)
		if failed := results.Failed(); len(failed) > 0 {
			d.t.Errorf("%s: %d of %d requests since %s have failed, the first at %s and the last at %s",
				name, len(failed), len(results), d.offset(from), d.offset(failed[0].Start), d.offset(failed[len(failed)-1].Start))
		}
	}
}

// masterHealth returns a script that succeeds if the health check of a master has a status.
func masterHealth(m *lab.Machine, status int) string {
	return fmt.Sprintf("curl -sk --max-time 10 -o /dev/null -w '%%{http_code}' https://%s:7400/healthz | grep %d", m.Address(), status)
}

// attachNode restarts an agent so that its watches go to one master. It then learns the other masters from that one.
func attachNode(node, master *lab.Machine) {
	node.Run(fmt.Sprintf(`sed -i -E 's/--join[= ][^ "]+/--join=%s:7400/' /etc/berth/node.env`, master.Address()))
	node.Run("systemctl restart berth-node")
	node.Await(fmt.Sprintf(`[ $(ss -Htnp dst %s:7400 | grep -c "pid=$(systemctl show -P MainPID berth-node),") -ge 4 ]`, master.Address()))
}
