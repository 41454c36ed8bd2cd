package simulation

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/plan"
	"github.com/berthdev/berth/cluster/state"
	"github.com/berthdev/berth/cmd/internal/stacks/desired"
	"github.com/berthdev/berth/planner"
)

// actor takes one action. config is the stack that has just been edited.
type actor struct {
	*world
	dice
	config *config
	id     int
	waits  bool // for the cluster to come to rest afterwards

	allowsUnplaced bool // always, and not only by chance
}

// action is something that happens to the cluster. It reports whether it was possible.
type action struct {
	name   string
	weight int
	do     func(actor) bool
}

var (
	applyAction       = action{"apply", 36, actor.applyConfig}
	bystanderAction   = action{"bystander release", 2, actor.releaseBystander}
	applicationAction = action{"application release", 0, actor.releaseApplication} // by the profile

	actions = []action{
		applyAction, bystanderAction,
		{"apply all", 9, actor.applyAll},
		{"move to another stack", 5, actor.handOver},
		{"save a plan of all", 2, actor.saveAll},
		{"destroy all", 1, actor.destroyAll},
		{"save a plan", 5, actor.savePlan},
		{"apply a saved plan", 7, actor.applySaved},
		{"concurrent plans", 8, actor.race},
		{"rollback", 5, actor.rollback},
		{"snapshot", 3, actor.snapshot},
		{"restore", 3, actor.restore},
		{"destroy", 1, actor.destroy},
		{"state rm", 2, actor.forget},
		{"abort", 3, actor.abort},
		{"operation", 4, actor.operate},
		{"delete a pod", 2, actor.deletePod},
		{"drain", 4, actor.drain},
		{"move a volume", 10, actor.moveVolume},
		{"drain with volumes", 4, actor.drainWithVolumes},
		{"uncordon", 4, actor.uncordon},
		{"node loss", 4, actor.loseNode},
		{"node return", 6, actor.returnNode},
		{"backup", 4, actor.runBackup},
		{"restore a backup", 3, actor.restoreBackup},
		{"replace a node", 2, actor.replaceNode},
		{"leader change", 6, actor.changeLeader},
		{"load change", 7, actor.changeLoad},
	}
)

func (a actor) take(x action) {
	if x.do(a) {
		a.counts[x.name]++
		a.counts["step"]++
		if a.release != nil && slices.Contains([]string{"delete a pod", "node loss", "replace a node", "load change"}, x.name) {
			a.release.disturbed = true
		}
		a.sometimesRunOneOff()
		a.wait()
	}
}

// wait waits until the cluster is at rest, or for a short time, so that the next action meets a rollout.
func (a actor) wait() {
	if a.waits {
		a.rest()
	} else {
		a.hurry()
	}
}

// hurry waits for some seconds, or for less than the controllers need. Their last writes are then
// committed after those of the next action.
func (a actor) hurry() {
	if a.percent(25) {
		for range a.IntN(4) {
			a.round()
		}
		return
	}
	a.pass(time.Duration(oneOf(a.dice, 0, 1, 2, 3, 5, 12, 25)) * time.Second)
}

// rest waits until the cluster is at rest, and checks it.
func (w *world) rest() {
	if !w.atRest {
		w.comeToRest()
		w.logf("the cluster is at rest")
		w.checkAtRest()
	}
}

// applyConfig plans and applies the configuration of a stack. If that is refused, its author takes
// the latest edits back, so that one mistake does not block the stack for good.
func (a actor) applyConfig() bool {
	c, title, onFailure := a.config, "berth -C "+a.config.stack+" apply", "revert"
	if a.percent(8) {
		title, onFailure = title+" --on-failure pause", "pause"
	}
	if a.profile.full && a.percent(70) { // a new base image, so that the rollouts compete for room
		for _, b := range c.blocks {
			if b.runs() {
				b.version = a.id
			}
		}
	}
	refused := a.counts["plan refused"]
	p := a.planFiles(title, c.stack, a.project.render(c, a.state()), onFailure)
	for _, b := range c.blocks {
		b.broken = false
	}
	if p != nil && a.profile.reviewed && a.percent(50) {
		a.review()
	}
	accepted := a.commit(p)
	switch last := a.accepted[c.stack]; {
	case accepted, p == nil && a.counts["plan refused"] == refused:
		a.accepted[c.stack] = c.clone()
	case last != nil:
		*c = *last.clone()
	default:
		for _, b := range c.blocks {
			maps.DeleteFunc(b.features, func(name, _ string) bool { return name != "module" })
			b.uses = nil
		}
	}
	return accepted
}

// planBranch plans the stack's last configuration with a few changes, as for a pull request.
func (a actor) planBranch(name string) *proposal {
	c := a.config
	if last := a.accepted[c.stack]; last != nil && a.percent(70) {
		c = last
	}
	e := editor{a.dice, a.project, c.clone(), a.id}
	for range 1 + a.IntN(3) {
		e.change()
	}
	return a.planFiles(fmt.Sprintf("berth -C %s plan --out %s-%d.plan", c.stack, name, a.id), c.stack, a.project.render(e.config, a.state()), "")
}

func (a actor) savePlan() bool {
	p := a.planBranch("saved")
	if p != nil {
		a.saved = append(a.saved, p)
	}
	return p != nil
}

// applySaved applies one of the last saved plans, which may have been applied before.
func (a actor) applySaved() bool {
	return len(a.saved) > 0 && a.commit(a.saved[max(0, len(a.saved)-1-a.IntN(2))])
}

// race makes two plans on the same state, of one stack or of two, and applies both. The second meets
// the rollout of the first, or its result.
func (a actor) race() bool {
	first := a.planBranch("first")
	if a.percent(30) {
		a.config = oneOf(a.dice, a.project.configs...)
	}
	second := a.planBranch("second")
	a.waits = a.percent(35)
	if !a.commit(first) {
		return false
	}
	a.wait()
	a.commit(second)
	return true
}

func (a actor) rollback() bool {
	rev := newestRevision(a.state(), a.config.stack)
	if rev == nil || rev.Spec.Number < 2 {
		return false
	}
	to := &plan.Revision{Stack: a.config.stack, Number: max(1, rev.Spec.Number-1-a.IntN(3))}
	return a.commit(a.plan(fmt.Sprintf("berth -C %s rollback %d", to.Stack, to.Number), fixed(plan.Request{Revision: to})))
}

func (a actor) snapshot() bool {
	a.backup = a.state()
	a.logf("berth snapshot save")
	return true
}

func (a actor) restore() bool {
	var stacks []string
	all := a.percent(60)
	for _, c := range a.project.configs {
		if all || c == a.config {
			stacks = append(stacks, c.stack)
		}
	}
	return a.commit(a.planRestore(stacks))
}

func (w *world) planRestore(stacks []string) *proposal {
	then := w.backup
	r := &plan.Restore{Snapshot: object.RestoredFrom{File: "backup.snap", Cluster: w.masters.keys.Cluster(), Index: then.Index(), Time: epoch}}
	for _, stack := range stacks {
		r.Stacks = append(r.Stacks, planner.FormerOf(then, stack))
	}
	p := w.plan("berth plan restore --stack "+strings.Join(stacks, " --stack "), fixed(plan.Request{Restore: r}))
	if p != nil {
		p.apply.Sealed = desired.Sealed(p.plan, then)
	}
	return p
}

func (a actor) destroy() bool {
	d := &plan.Desired{Stack: a.config.stack, Destroy: true, Data: oneOf(a.dice, object.DataKeep, object.DataDestroy)}
	return a.commit(a.plan(fmt.Sprintf("berth -C %s destroy --%s-data", d.Stack, d.Data), fixed(plan.Request{Desired: d})))
}

// forget releases an object by a command, and takes its block out of the configuration.
func (a actor) forget() bool {
	b := a.pick(a.config.blocks, func(b *block) bool {
		o, ok := a.state().Get(b.ref())
		return ok && canChangeStack(b) && o.Head().Stack == a.config.stack
	})
	if b == nil {
		return false
	}
	d := &plan.Desired{Stack: a.config.stack, Cause: "rm", Removals: []plan.Removal{{Ref: b.ref()}}}
	if !a.commit(a.plan(fmt.Sprintf("berth -C %s state rm %s", d.Stack, b.address()), fixed(plan.Request{Ownership: d}))) {
		return false
	}
	a.config.drop(b)
	a.project.released = append(a.project.released, b)
	return true
}

// command logs the result of a request that is no plan, and reports whether it was accepted.
func (w *world) command(title string, err error) bool {
	if err != nil {
		w.logf("%s: refused: %s", title, reasonOf(err))
		return false
	}
	w.logf("%s", title)
	return true
}

func (a actor) abort() bool {
	for _, ref := range sorted(a.history.unfinished) {
		if rev, _ := state.Find[*object.Revision](a.state(), ref); rev.Spec.Stack != bystanderStack {
			for d := range state.All[*object.Deployment](a.state(), object.KindDeployment, state.OfStack(rev.Spec.Stack)) {
				if next := d.Clone().(*object.Deployment); a.state().Index()%2 == 0 && object.Abort(next) == nil {
					return a.command("berth rollout abort "+d.Ref().String(), a.masters.put(next))
				}
			}
			return a.command("berth rollout abort --stack "+rev.Spec.Stack, a.masters.abort(rev.Spec.Stack))
		}
	}
	return false
}

// promote ends the manual pause of one rollout, and reports whether there was one.
func (w *world) promote() bool {
	for _, kind := range withRollout {
		for x := range state.All[object.Workload](w.state(), kind) {
			r, _ := x.Rollout()
			if steps := r.Status.Canary; r.Promoted != nil && steps != nil && steps.Waits && *r.Promoted != steps.Token() {
				next := x.Clone().(object.Workload)
				r, _ = next.Rollout()
				*r.Promoted = steps.Token()
				w.counts["promote"]++
				w.logf("berth rollout promote %s", x.Ref())
				w.require("a waiting rollout can be promoted", w.masters.put(next))
				return true
			}
		}
	}
	return false
}

// operate restarts or scales a workload, or rebalances the nodes.
func (a actor) operate() bool {
	o := &object.Operation{Name: oneOf(a.dice, object.OperationRestart, object.OperationScale, object.OperationRebalance)}
	b := a.pick(a.project.blocks(), func(b *block) bool {
		_, exists := a.state().Get(b.ref())
		return exists && b.kind.Rolls()
	})
	switch {
	case o.Name == object.OperationRebalance:
		o.Most = 3
	case b == nil:
		return false
	case o.Name == object.OperationScale && !b.kind.PerNode():
		o.On, o.Replicas = []object.Ref{b.ref()}, []int{a.IntN(4)}
	default:
		o.Name, o.On = object.OperationRestart, []object.Ref{b.ref()}
	}
	return a.commit(a.plan(fmt.Sprint("berth plan ", o.Name, " ", o.On, o.Replicas), fixed(plan.Request{Operation: o})))
}

func (a actor) deletePod() bool {
	b := a.pick(a.project.blocks(), func(b *block) bool { return b.kind.Owns() != "" })
	if b == nil {
		return false
	}
	for p := range a.state().PodsWith(b.namespace, map[string]string{"app": app(b.id)}) {
		return a.command("berth delete "+p.Ref().String(), a.masters.delete(p.Ref()))
	}
	return false
}

func (a actor) machine() *machine { return oneOf(a.dice, a.nodes[1:]...) }

func (a actor) drain() bool {
	m := a.machine()
	if n, _ := state.Find[*object.Node](a.state(), m.ref()); n.Spec.Drain {
		return false
	}
	return a.commit(a.plan("berth node drain "+m.name, fixed(plan.Request{Operation: &object.Operation{Name: object.OperationDrain, On: []object.Ref{m.ref()}}})))
}

func (a actor) uncordon() bool {
	for n := range state.All[*object.Node](a.state(), object.KindNode) {
		if n.Spec.Drain {
			next := n.Clone().(*object.Node)
			next.Spec.Drain, next.Spec.Unschedulable = false, false
			return a.command("berth node uncordon "+n.Name, a.masters.put(next))
		}
	}
	return false
}

func (a actor) loseNode() bool {
	m, power := a.machine(), a.percent(60)
	if m.isSilent() {
		return false
	}
	m.disconnect(a.now, power)
	a.atRest = false
	a.logf("node %s is cut off from the masters; its pods keep running: %t", m.name, power)
	return true
}

func (a actor) returnNode() bool {
	i := slices.IndexFunc(a.nodes, (*machine).isSilent)
	if i < 0 {
		return false
	}
	a.nodes[i].reconnect(a.now)
	a.atRest = false
	a.logf("node %s returns", a.nodes[i].name)
	return true
}

// changeLeader starts a new term. The writes that the old leader had not committed are lost.
func (a actor) changeLeader() bool {
	a.leader, a.atRest = newLeader(a.state()), false
	a.logf("another master becomes the leader")
	return true
}

// bystanderStack shares nothing but the cluster with the generated stacks.
const bystanderStack = "bystander"

func (a actor) releaseBystander() bool {
	a.bystander++
	text := fmt.Sprintf("berth {\nstack = %[1]q\nnamespace = %[1]q\n}\nnamespace %[1]q {}\n"+
		"deployment \"web\" {\npod {\ncontainer \"main\" { image = \"web:%[2]d\" }\n}\n}\n", bystanderStack, a.bystander)
	if !a.commit(a.planFiles("berth -C "+bystanderStack+" apply", bystanderStack, files{"main.hcl": text}, "")) {
		a.require("bystander stacks make progress", errors.New("a release of the bystander stack is refused"))
	}
	return true
}

// finish ends a scenario: all nodes return, and people give up the revisions that wait for them.
func (a actor) finish() {
	a.rest()
	for a.returnNode() {
	}
	a.rest()
	for range a.project.configs {
		if a.abort() {
			a.rest()
		}
	}
}
