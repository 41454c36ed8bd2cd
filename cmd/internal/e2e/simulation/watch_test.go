package simulation

import (
	"maps"
	"slices"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// watch records what happens to pods from the commit of a plan until the cluster is at rest.
// Workloads are known by the names that they have after the plan.
type watch struct {
	plan      *object.Plan
	before    *state.Snapshot
	revisions []object.Ref

	renamed  map[object.Ref]object.Ref
	topmost  map[object.Ref]object.Ref // the workload of each owner of pods
	started  map[object.Ref]int        // pods by workload
	stopped  map[object.Ref]int
	ready    map[object.Ref]int
	lowest   map[object.Ref]int
	placed   map[object.Ref]string     // nodes by pod
	replicas map[object.Ref]object.Ref // the replica sets of the pods among them that have one
	troubled map[object.Ref]bool       // workloads that were not complete and healthy before

	startedAtEnd map[object.Ref]int // when the last of the revisions ended
	elections    map[object.Ref]int // see electionCounts

	paused *object.Revision // as it was when it paused, at which berth apply exits with 4

	brokenPods int // how many pods have started that cannot work, which no forecast can know
	// disturbed is set if a scheduled run has preempted a pod. Such a run is no part of any plan.
	disturbed bool
	waited    bool // a pod has waited for room
}

func newWatch(v *state.Snapshot, p *object.Plan) *watch {
	x := &watch{
		plan: p, before: v, renamed: map[object.Ref]object.Ref{}, topmost: map[object.Ref]object.Ref{},
		started: map[object.Ref]int{}, stopped: map[object.Ref]int{}, ready: map[object.Ref]int{},
		placed: map[object.Ref]string{}, replicas: map[object.Ref]object.Ref{}, troubled: map[object.Ref]bool{},
	}
	for i := range p.Changes {
		if c := &p.Changes[i]; c.Moved() {
			x.renamed[c.From] = c.Ref
		}
	}
	for pod := range state.All[*object.Pod](v, object.KindPod) {
		workload := x.workloadOf(v, pod)
		x.ready[workload] += serves(pod)
		if (serves(pod) == 0 || lacksReplacement(v, pod)) && !pod.Over() {
			x.troubled[workload] = true
		}
	}
	for ref, o := range declaredObjects(v) {
		if healthy, _ := object.Healthy(o); !healthy && ref.Kind.HasPods() {
			x.troubled[x.current(ref)] = true
		}
		if w, ok := o.(object.Workload); ok && ref.Kind.Rolls() { // a stable one may lack pods, too
			if want, have := w.Pods(); have.Ready < want {
				x.troubled[x.current(ref)] = true
			}
		}
	}
	x.lowest = maps.Clone(x.ready)
	return x
}

// lacksReplacement reports whether a pod of a cluster at rest is still on a node that it has to leave.
func lacksReplacement(v *state.Snapshot, p *object.Pod) bool {
	n, ok := state.Find[*object.Node](v, object.Ref{Kind: object.KindNode, Name: p.Spec.Node})
	return p.Spec.Move || ok && n.Spec.Drain && !p.Owner.IsZero() && !p.Owner.Kind.PerNode() && !p.Tied()
}

// current returns the name of an object after the plan.
func (x *watch) current(r object.Ref) object.Ref {
	if to, ok := x.renamed[r]; ok {
		return to
	}
	return r
}

func (x *watch) workloadOf(v *state.Snapshot, p *object.Pod) object.Ref {
	if p.Owner.IsZero() {
		return p.Ref()
	}
	top, known := x.topmost[p.Owner]
	if !known {
		top = p.Owner
		if o, ok := v.Get(top); ok && !o.Head().Owner.IsZero() {
			top = o.Head().Owner
		}
		top = x.current(top)
		x.topmost[p.Owner] = top
	}
	return top
}

// serves returns 1 for a pod that is ready for connections, and otherwise 0.
func serves(p *object.Pod) int {
	if p != nil && p.Status.Ready && !p.Spec.Stop && !p.IsRun() {
		return 1
	}
	return 0
}

func (x *watch) observe(v *state.Snapshot, events []state.Event) {
	for i := range events {
		if rev, ok := events[i].After.(*object.Revision); ok && rev.Status.Phase == object.RevisionPaused && slices.Contains(x.revisions, rev.Ref()) {
			x.paused = rev
		} else if ok && rev.Status.Phase.Final() && slices.Contains(x.revisions, rev.Ref()) {
			x.startedAtEnd = maps.Clone(x.started)
		}
		p, ok := changed(&events[i]).(*object.Pod)
		x.disturbed = x.disturbed || ok && p.Spec.Nominated != "" && isScheduled(v, p) && preempts(events)
		if !ok || isScheduled(v, p) {
			continue
		}
		before, _ := events[i].Before.(*object.Pod)
		after, _ := events[i].After.(*object.Pod)
		workload := x.workloadOf(v, p)
		x.waited = x.waited || slices.Contains([]object.Wait{object.WaitTurn, object.WaitRoom, object.WaitEnding}, p.Status.Wait)
		x.ready[workload] += serves(after) - serves(before)
		switch wasBound := before != nil && before.Spec.Node != ""; {
		case !wasBound && p.Spec.Node != "":
			x.started[workload]++
			if x.placed[p.Ref()] = p.Spec.Node; p.Owner.Kind == object.KindReplicaSet {
				x.replicas[p.Ref()] = p.Owner
			}
		case !wasBound || before.Spec.Stop:
		case after == nil && !before.Terminal(), after != nil && after.Spec.Stop && (!before.Terminal() || before.Status.Phase == object.PodLost):
			x.stopped[workload]++
		}
	}
	for workload, n := range x.lowest {
		x.lowest[workload] = min(n, x.ready[workload])
	}
}

// preempts reports whether an entry stops a pod to make room for another.
func preempts(events []state.Event) bool {
	return slices.ContainsFunc(events, func(e state.Event) bool {
		was, _ := e.Before.(*object.Pod)
		is, _ := e.After.(*object.Pod)
		return was != nil && is != nil && is.Spec.Preempted && !was.Spec.Preempted
	})
}

// declaredObjects returns the objects that configurations can declare, with or without a stack.
// Pods have their templates in full.
func declaredObjects(v *state.Snapshot, where ...state.Where) map[object.Ref]object.Object {
	out := map[object.Ref]object.Object{}
	for _, k := range declaredKinds {
		for o := range v.List(k, where...) {
			if object.IsOneOff(o) {
				continue
			}
			if x, ok := o.(*object.PersistentVolume); !o.Head().Owner.IsZero() || ok && (!x.Spec.Of.IsZero() || x.Destroyed()) {
				continue
			}
			if p, ok := o.(*object.Pod); ok {
				o = v.Expand(p)
			}
			out[o.Ref()] = o
		}
	}
	return out
}

var declaredKinds = func() (list []object.Kind) {
	for _, k := range object.Kinds() {
		if k.Declared {
			list = append(list, k.Kind)
		}
	}
	return list
}()

// history is what the invariants remember about revisions.
type history struct {
	unfinished map[object.Ref]bool
	// good has, for each stack with a revision that has not succeeded yet, the cluster as it was
	// before the first such revision.
	good map[string]*state.Snapshot
	// applied has the last plan of each stack until it has been planned again.
	applied map[string]*proposal
	// evicted says of each declared pod whether it was last stopped by a taint of another stack.
	evicted map[object.Ref]bool
	// givenUpBy has the stack that has last deleted or released an object, unless it did so in a revert.
	givenUpBy map[object.Ref]string
	givenUpAt map[object.Ref]uint64
	// lost has the nodes that were removed, and the volumes that were given up with them.
	lost      map[object.Ref]bool
	scaled    map[string]bool     // stacks in which autoscaling has changed a workload
	resized   map[object.Ref]bool // those workloads, which a revert may return to another stack
	reclassed map[object.Ref]bool // volumes, or their sets, that have moved to another class
	lowest    lowestReady
}

func newHistory() history {
	return history{lowest: lowestReady{}, unfinished: map[object.Ref]bool{}, good: map[string]*state.Snapshot{}, applied: map[string]*proposal{}, evicted: map[object.Ref]bool{}, givenUpBy: map[object.Ref]string{}, givenUpAt: map[object.Ref]uint64{}, lost: map[object.Ref]bool{}, reclassed: map[object.Ref]bool{}, scaled: map[string]bool{}, resized: map[object.Ref]bool{}}
}

// observeHistory follows the phases of revisions, and checks those that end.
func (w *world) observeHistory(before *state.Snapshot, events []state.Event) {
	h := &w.history
	for i := range events {
		if p, ok := events[i].After.(*object.Pod); ok && p.Owner.IsZero() && events[i].Part != object.PartStatus {
			n, ok := state.Find[*object.Node](before, object.Ref{Kind: object.KindNode, Name: p.Spec.Node})
			h.evicted[p.Ref()] = ok && n.Stack != p.Stack && p.Spec.Stop && p.ChangedBy == "controller/node"
		}
		if e := &events[i]; e.Before != nil && e.Before.Head().Owner.IsZero() && (e.After == nil || e.After.Head().Stack == "" && e.Before.Head().Stack != "") {
			good := h.good[e.Before.Head().Stack]
			if by, ok := before.NewestRevision(e.Before.Head().Stack); ok && by.Spec.Cause != object.CauseRevert {
				h.givenUpBy[e.Ref], h.givenUpAt[e.Ref] = by.Spec.Stack, e.Index
			} else if good == nil || h.givenUpAt[e.Ref] <= good.Index() { // otherwise the revert deletes a successor
				delete(h.givenUpBy, e.Ref)
			}
		}
		rev, ok := events[i].After.(*object.Revision)
		if !ok {
			delete(h.unfinished, events[i].Ref)
			continue
		}
		stack := rev.Spec.Stack
		if events[i].Op == object.OpCreate {
			h.unfinished[rev.Ref()] = true
			if h.good[stack] == nil || isKept(newestRevision(before, stack), rev) {
				h.good[stack] = before
			}
		}
		if !rev.Status.Phase.Final() || !h.unfinished[rev.Ref()] {
			continue
		}
		delete(h.unfinished, rev.Ref())
		w.counts["revision "+string(rev.Status.Phase)]++
		w.require("bystander stacks make progress", bystanderRevisionSucceeds(rev))
		w.require("a healthy revision has no failed job or pod", healthyRevisionWorks(w.state(), rev))
		w.require("a revert on a healthy cluster succeeds, unless its plan warned", w.revertSucceeds(rev))
		if rev.Status.Phase == object.RevisionReverted && rev.Status.RevertedBy == 0 && newestRevision(w.state(), stack).Name == rev.Name {
			delete(h.good, stack) // it had changed nothing
		}
		if rev.Status.Phase == object.RevisionHealthy && h.good[stack] != nil {
			if rev.Spec.Cause == object.CauseRevert {
				w.require("a revert restores the earlier specs", h.revertRestoresEarlierSpecs(w.state(), stack))
			}
			if newestRevision(w.state(), stack) == rev { // otherwise its stack has left a sequence
				delete(h.good, stack)
			}
		}
	}
}

// newestRevision returns the last revision of a stack, or nil.
func newestRevision(v *state.Snapshot, stack string) *object.Revision {
	s, ok := state.Find[*object.Stack](v, object.Ref{Kind: object.KindStack, Name: stack})
	if !ok {
		return nil
	}
	rev, _ := state.Find[*object.Revision](v, revisionRef(stack, s.Spec.Revision))
	return rev
}

// firstUnhealthy returns the first of some revisions that has not succeeded, or nil.
func firstUnhealthy(v *state.Snapshot, revisions []object.Ref) *object.Revision {
	for _, ref := range revisions {
		if rev, ok := state.Find[*object.Revision](v, ref); ok && rev.Status.Phase != object.RevisionHealthy {
			return rev
		}
	}
	return nil
}

func revisionRef(stack string, n int) object.Ref {
	return object.Ref{Kind: object.KindRevision, Name: object.RevisionName(stack, n)}
}
