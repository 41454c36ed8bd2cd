package simulation

import (
	"errors"
	"fmt"
	"iter"
	"maps"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/plan"
	"github.com/berthdev/berth/cluster/state"
	"github.com/berthdev/berth/cmd/internal/stacks/desired"
	"github.com/berthdev/berth/planner"
)

const getsThrough = "a fix, a rollback and more pods get through"

// handleIncident acts as the person on call in whatever state a scenario has reached. It gives one workload a good
// release, rolls that back and adds a pod. Each must reach the pods that can run, with no more than Berth's own advice.
func (a actor) handleIncident() {
	a.rest()
	c, b := a.pickPatient()
	if b == nil {
		return
	}
	degraded, stack := !a.isHealthy(a.state(), &object.Plan{}), c.stack
	for version := range 2 {
		b.broken, b.version = false, a.id+version
		texts := a.project.render(c, a.state())
		a.showFiles(stack, texts)
		if !a.pushThrough("berth -C "+stack+" apply --target "+b.address(), b, func() (*plan.Request, error) {
			cfg, err := a.masters.load(stack, texts)
			if err != nil {
				return nil, err
			}
			d := desired.Of(cfg)
			d.Targets = []string{b.ref().String()}
			return &plan.Request{Desired: &d}, nil
		}) {
			return
		}
	}
	if degraded {
		a.counts["fix on a degraded cluster"]++
	}
	b.version = a.id
	to := &plan.Revision{Stack: stack, Number: object.HealthyBefore(planner.Revisions(a.state(), stack))}
	if a.pushThrough("berth -C "+stack+" rollback", b, fixed(plan.Request{Revision: to})) {
		a.counts["rollback of a fix"]++
		a.addPod(b.ref())
	}
}

// pickPatient chooses a workload whose pods could all start again where they are, rather one that is in trouble.
func (a actor) pickPatient() (of *config, patient *block) {
	troubled := newWatch(a.state(), &object.Plan{}).troubled
	for _, stack := range slices.Sorted(maps.Keys(a.accepted)) {
		c := a.accepted[stack].clone()
		for _, b := range c.blocks {
			if b.kind.Rolls() && b.repeat == "" && a.canRunAgain(b.ref()) && (patient == nil || troubled[b.ref()] || !troubled[patient.ref()] && a.percent(40)) {
				of, patient = c, b
			}
		}
	}
	return of, patient
}

// canRunAgain reports whether a workload has pods on nodes that take pods, and a good image is all that they need.
func (w *world) canRunAgain(workload object.Ref) (some bool) {
	v := w.state()
	x, ok := state.Find[object.Workload](v, workload)
	if !ok || x.Health().Reason == object.ReasonConfig {
		return false
	}
	for p := range v.PodsFor(workload) {
		n, bound := state.Find[*object.Node](v, object.Ref{Kind: object.KindNode, Name: p.Spec.Node})
		if !bound || p.Terminal() || p.IsRun() {
			continue
		}
		t := v.Template(p)
		cpu, memory := x.Template().Asks()
		fits := !n.Spec.Drain && x.Template().NodeFilter(p.Owner.Kind)(n) && cpu <= p.Spec.CPU && memory <= p.Spec.Memory &&
			reflect.DeepEqual(t.Persistent(), x.Template().Persistent())
		if !fits || !couldRestart(v, p, *n, &object.Plan{}) || w.isBroken(p, &object.PodTemplate{Reads: t.Reads}) {
			return false
		}
		some = true
	}
	return some
}

// pushThrough applies a plan that changes only the image of a block, follows the advice that it gets, and checks what
// the machines run then. It returns false if the configuration has mistakes or other changes.
func (a actor) pushThrough(title string, b *block, request func() (*plan.Request, error)) bool {
	defer func() { a.concessions = object.Concessions{} }()
	a.concessions.SkipSteps = a.percent(30)
	p := a.plan(title, request)
	if p == nil || !changesOnlyImage(p.plan, b.ref()) || !a.canRunAgain(b.ref()) {
		return false
	}
	before := a.state()
	revisions, err := a.masters.apply(&p.apply)
	for e, flags, aborted := new(object.Error), "", false; errors.As(err, &e); { // one further command, and one set of flags
		a.counts["advice followed"]++
		a.logf("%s: refused: %s. %s", title, e.Message, e.Hint)
		if _, stack, ok := strings.Cut(e.Hint, "berth rollout abort --stack "); ok && !aborted {
			a.require(getsThrough, a.masters.abort(stack))
			a.atRest, aborted = false, true
			a.rest()
		} else if flags == "" && e.Hint != "" {
			flags = e.Hint
		} else {
			break
		}
		a.concessions.StopFirst = strings.Contains(flags, "--stop-first")
		a.concessions.SkipSteps = a.concessions.SkipSteps || strings.Contains(flags, "--skip-steps")
		if p, before = a.plan(title+" as advised", request), a.state(); p == nil || !changesOnlyImage(p.plan, b.ref()) || aborted && !a.canRunAgain(b.ref()) {
			return false
		}
		p.apply.AllowUnplaced = strings.Contains(flags, "--allow-unplaced")
		revisions, err = a.masters.apply(&p.apply)
	}
	if a.require(getsThrough, err); err != nil {
		return false
	}
	a.noteManualChange()
	a.beginRelease(before, p.plan)
	a.rest()
	if rev := firstUnhealthy(a.state(), revisions); rev != nil && !a.concessions.StopFirst && strings.Contains(rev.Status.Message, "repeat the command with --stop-first") {
		a.concessions.StopFirst = true
		return a.pushThrough(title+" --stop-first", b, request)
	}
	if x, ok := state.Find[*object.StatefulSet](a.state(), b.ref()); ok && strings.Contains(x.Status.Rollout.Message, "berth rollout resume") {
		x = x.Clone().(*object.StatefulSet)
		x.Spec.Released = x.Status.Rollout.HeldBy
		a.command("berth rollout resume "+b.ref().String(), a.masters.put(x))
		a.rest()
	}
	if images := a.imagesOf(func(r object.Ref) bool { return r == b.ref() }); len(images) != 1 || images["app:"+b.versionText()] == 0 {
		a.require(getsThrough, fmt.Errorf("%s runs %v: %s", b.ref(), images, describe(newestRevision(a.state(), p.plan.Stack))))
	}
	return firstUnhealthy(a.state(), revisions) == nil
}

func changesOnlyImage(p *object.Plan, of object.Ref) bool {
	return !slices.ContainsFunc(p.Changes, func(c object.PlannedChange) bool {
		return c.Reason != object.ReasonRetry && (c.Ref != of || len(c.Fields) != 1 || !strings.HasSuffix(c.Fields[0].Path, ".image"))
	})
}

// addPod scales a deployment up. The new pod has to run unless it has no room, and no other may stop.
func (a actor) addPod(workload object.Ref) {
	d, ok := state.Find[*object.Deployment](a.state(), workload)
	if !ok || len(d.Spec.Pod.Persistent()) > 0 { // a volume may allow only one pod
		return
	}
	o := &object.Operation{Name: object.OperationScale, On: []object.Ref{workload}, Replicas: []int{d.Replicas() + 1}}
	o.Hold = d.Spec.Autoscale != nil || object.HoldOf(d) != nil
	p := a.plan(fmt.Sprint("berth scale ", o.On, o.Replicas), fixed(plan.Request{Operation: o}))
	if p == nil {
		a.require(getsThrough, errors.New("there is no plan"))
		return
	}
	a.counts["scale-up on call"]++
	p.apply.AllowUnplaced = true
	_, err := a.masters.apply(&p.apply)
	a.require(getsThrough, err)
	a.rest()
	want := d.Status.Ready
	if want == d.Replicas() && len(p.plan.Forecast.Unplaced) == 0 {
		want++
	}
	if images := a.imagesOf(func(r object.Ref) bool { return r == workload }); images[mainImage(&d.Spec.Pod)] < want {
		a.require(getsThrough, fmt.Errorf("%s runs %v, and should have %d pods", workload, images, want))
	}
}

// processesOf yields what the connected machines run of some workloads.
func (w *world) processesOf(is func(object.Ref) bool) iter.Seq2[*process, *object.Pod] {
	return func(yield func(*process, *object.Pod) bool) {
		for _, m := range w.nodes {
			for _, x := range m.processes {
				p, ok := state.Find[*object.Pod](w.state(), x.pod)
				if ok && !m.isSilent() && x.alive(w.now) && !x.finite && is(workloadOf(w.state(), p)) && !yield(x, p) {
					return
				}
			}
		}
	}
}

// imagesOf counts those of these processes that work, by image.
func (w *world) imagesOf(is func(object.Ref) bool) map[string]int {
	images := map[string]int{}
	for x, p := range w.processesOf(is) {
		if !x.broken {
			images[mainImage(w.state().Template(p))]++
		}
	}
	return images
}

func mainImage(t *object.PodTemplate) string { return t.Containers[len(t.Containers)-1].Image }

// crash sends some pods of a workload into a crash loop.
func (w *world) crash(name string, pods int) {
	for x := range w.processesOf(func(r object.Ref) bool { return r.Name == name }) {
		if pods--; pods >= 0 {
			x.broken = true
		}
	}
	for _, m := range w.nodes {
		m.changed = true
	}
	w.atRest = false
	w.pass(time.Second)
}

// reportsDegraded reports whether the result of an apply has named a workload as degraded.
func reportsDegraded(v *state.Snapshot, revisions []object.Ref, workload object.Ref) bool {
	return slices.ContainsFunc(revisions, func(r object.Ref) bool {
		rev, _ := state.Find[*object.Revision](v, r)
		return slices.ContainsFunc(rev.Status.Degraded, func(x object.Availability) bool { return x.Workload == workload })
	})
}

// isKept reports whether the next revision of a stack starts from what this one has left, although it is not healthy:
// it is a way back that has failed, or the finished part of a sequence.
func isKept(r, next *object.Revision) bool {
	if r == nil || next.Spec.Cause == object.CauseRevert || next.Spec.Cause == "rollback" && r.Spec.Cause == "rollback" && next.Spec.Target == r.Spec.Target {
		return false
	}
	return r.RollsInSequence() || r.Status.Reason != "" && slices.Contains([]string{object.CauseRevert, "rollback"}, r.Spec.Cause)
}

// lowestReady has the fewest ready pods that each workload has had since its last change began.
type lowestReady map[object.Ref]int

// note follows a write of a workload's controller that goes from one number of ready pods to another. It reports whether
// a rollout that lacks pods may go that far: no lower than it has been, unless its plan has --stop-first or
// has announced it for the revert.
func (l lowestReady) note(v *state.Snapshot, was, is object.Workload, before, after int) bool {
	old, _ := was.Rollout()
	now, _ := is.Rollout()
	ref := was.Ref()
	if old.Status.Phase == object.RolloutStable && now.Status.Phase != old.Status.Phase && v.Reverting(was.Head().Stack, ref) == nil {
		l[ref] = min(before, old.Status.Sized)
	}
	least := min(l[ref], before)
	l[ref] = min(least, after, now.Status.Sized)
	lacks := false
	for p := range v.PodsFor(ref) {
		_, failing := p.Failing()
		lacks = lacks || failing
	}
	for o := range v.Owned(ref) {
		set, ok := o.(*object.ReplicaSet)
		lacks = lacks || ok && set.Status.Failing > 0
	}
	if lacks && isAnnouncedStop(v, is, after) {
		return true
	}
	return lacks && (after >= least || slices.ContainsFunc(v.RevisionsSinceHealthy(was.Head().Stack), func(r *object.Revision) bool { return r.Spec.Concessions.StopFirst }))
}
