package scheduler

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// plans finds the node that a revision or an operation planned for a pod, during one round.
type plans struct {
	v       *state.Snapshot
	now     time.Time // zero: placements of operations are ignored
	running *runningRevisions

	byStack     map[string]*state.Planned // nil for a stack without a running revision
	byNamespace map[string]*state.Planned // of operations
	all         *state.Planned            // of all running revisions
}

// plannedNode returns the node that the running revision of the pod's stack has planned for it, or
// a recent operation if that is newer or there is no such revision. Otherwise, or if that operation is older, it returns that of
// another stack's running revision, which restarts or evicts the pod; "" if there is none.
func (p *plans) plannedNode(pod *object.Pod) string {
	running, node, outdated := p.running.in(p.v), "", false
	own := p.ofStack(pod.Stack)
	if o, ok := p.v.Get(object.OperationPlanOf(pod.Namespace)); ok && (own == nil || o.Head().Version > runningRevision(p.v, pod.Stack).Created) {
		node = p.ofOperations(pod.Namespace).Node(pod)
		outdated = len(running) > 0 && o.Head().Version < running[len(running)-1].Created
	}
	if node == "" && own != nil {
		node, outdated = own.Node(pod), false
	}
	if node != "" && !outdated || len(running) == 0 {
		return node
	}
	if p.all == nil {
		p.all = p.v.Planned(p.running.placements(p.v), running[0].Created)
	}
	return cmp.Or(p.all.Node(pod), node)
}

func (p *plans) ofStack(stack string) *state.Planned {
	planned, ok := p.byStack[stack]
	if !ok {
		if r := runningRevision(p.v, stack); r != nil {
			planned = p.v.Planned(r.Spec.Placements, r.Created)
		}
		if p.byStack == nil {
			p.byStack = map[string]*state.Planned{}
		}
		p.byStack[stack] = planned
	}
	return planned
}

func (p *plans) ofOperations(namespace string) *state.Planned {
	planned, ok := p.byNamespace[namespace]
	if !ok {
		planned = p.v.Planned(nil, 0)
		if o, ok := state.Find[*object.OperationPlan](p.v, object.OperationPlanOf(namespace)); ok && !p.now.IsZero() {
			planned = p.v.Planned(o.NodesAt(p.now), o.Created)
		}
		if p.byNamespace == nil {
			p.byNamespace = map[string]*state.Planned{}
		}
		p.byNamespace[namespace] = planned
	}
	return planned
}

// runningRevisions caches the running revisions of all stacks between rounds.
type runningRevisions struct {
	of     *state.Snapshot
	list   []*object.Revision // the oldest first
	merged map[string]string  // their placements; nil until they are needed
	// ended are the complete revisions that have the start order of a plan.
	ended []*object.Revision
}

// in returns the running revisions of a snapshot, the oldest first. It reads no more than the
// newest revisions of each stack, and nothing while stacks and revisions are unchanged.
func (r *runningRevisions) in(v *state.Snapshot) []*object.Revision {
	last := r.of
	if r.of = v; last == v || last != nil && v.SameObjects(last, object.KindStack) && v.SameObjects(last, object.KindRevision) {
		return r.list
	}
	var list, ended []*object.Revision
	for s := range state.All[*object.Stack](v, object.KindStack) {
		if rev := runningRevision(v, s.Name); rev != nil {
			list = append(list, rev)
		} else if rev, ok := revisionOf(v, s.Name, s.Spec.Revision); ok && len(rev.Spec.Order) > 0 && rev.Status.Phase == object.RevisionHealthy {
			ended = append(ended, rev)
		}
	}
	r.ended = ended
	slices.SortStableFunc(list, func(a, b *object.Revision) int { return cmp.Compare(a.Created, b.Created) })
	if !slices.EqualFunc(list, r.list, samePlacements) {
		r.merged = nil
	}
	r.list = list
	return list
}

// followed returns the revisions whose start orders and victims the scheduler follows, the running ones last. The order
// of a complete revision lasts while other stacks of its plan are running. Unless there is a newer plan, it also lasts a
// little longer for the replacements of victims, which wait for the room of the last old pods. A zero time leaves
// that out.
func (r *runningRevisions) followed(v *state.Snapshot, now time.Time) []*object.Revision {
	running := r.in(v)
	var out []*object.Revision
	for _, rev := range r.ended {
		lingers := len(running) == 0 && len(rev.Spec.Victims) > 0 && !now.IsZero() && now.Before(rev.Status.Ended.Add(plannedPatience))
		if lingers || slices.ContainsFunc(running, func(x *object.Revision) bool { return x.Created == rev.Created }) {
			out = append(out, rev)
		}
	}
	return append(out, running...)
}

// samePlacements reports whether two revisions plan the same nodes. Those of two forks can have
// the same name and version, so only the content decides.
func samePlacements(a, b *object.Revision) bool {
	return a == b || maps.Equal(a.Spec.Placements, b.Spec.Placements)
}

// placements returns the planned nodes of all running revisions. Where two name the same pod, the
// newer one counts.
func (r *runningRevisions) placements(v *state.Snapshot) map[string]string {
	list := r.in(v)
	if r.merged == nil {
		r.merged = map[string]string{}
		for _, rev := range list {
			maps.Copy(r.merged, rev.Spec.Placements)
		}
	}
	return r.merged
}

// runningRevision returns the stack's newest running revision, or nil. There is none below a
// finished one: a newer apply ends those before it.
func runningRevision(v *state.Snapshot, stack string) *object.Revision {
	s, ok := state.Find[*object.Stack](v, object.Ref{Kind: object.KindStack, Name: stack})
	if !ok {
		return nil
	}
	for n := s.Spec.Revision; n > 0; n-- {
		r, ok := revisionOf(v, stack, n)
		if !ok || r.Status.Phase.Final() {
			return nil
		}
		if r.Status.Phase == object.RevisionRunning || r.Status.Phase == "" {
			return r
		}
	}
	return nil
}

func revisionOf(v *state.Snapshot, stack string, number int) (*object.Revision, bool) {
	return state.Find[*object.Revision](v, object.Ref{Kind: object.KindRevision, Name: object.RevisionName(stack, number)})
}
