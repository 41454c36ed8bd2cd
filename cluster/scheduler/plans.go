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

	matched map[object.Ref]*state.Planned // by revision or operation plan; under the zero ref, all running revisions
}

// plannedNode returns the node that the running revision of the pod's stack has planned for it, or
// a recent operation if that is newer or there is no such revision. Otherwise, or if that operation is older, it returns that of
// another stack's running revision, which restarts or evicts the pod; "" if there is none.
func (p *plans) plannedNode(pod *object.Pod) string {
	running := p.running.in(p.v)
	own, node, outdated := p.running.byStack[pod.Stack], "", false
	in := func(plan object.Ref, nodes map[string]string, since uint64) string {
		if p.matched[plan] == nil {
			p.matched[plan] = p.v.Planned(nodes, since)
		}
		return p.matched[plan].Node(pod)
	}
	if o, ok := state.Find[*object.OperationPlan](p.v, object.OperationPlanOf(pod.Namespace)); ok && !p.now.IsZero() && (own == nil || o.Version > own.Created) {
		node, outdated = in(o.Ref(), o.NodesAt(p.now), o.Created), len(running) > 0 && o.Version < running[len(running)-1].Created
	}
	if node == "" && own != nil {
		node, outdated = in(own.Ref(), own.Spec.Placements, own.Created), false
	}
	if node != "" && !outdated || len(running) == 0 {
		return node
	}
	return cmp.Or(in(object.Ref{}, p.running.placements(p.v), running[0].Created), node)
}

// isReverted reports whether a revert restores the workload of a pod.
func isReverted(v *state.Snapshot, p *object.Pod) bool {
	return v.HasUnfinishedRevert() && v.Reverting(p.Stack, v.WorkloadOf(p)) != nil
}

// nodeInRelease returns the node that the release which is being reverted has planned for a pod of the same name, or "".
func nodeInRelease(v *state.Snapshot, p *object.Pod) string {
	back, ok := v.NewestRevision(p.Stack)
	if !ok || back.Spec.Cause != object.CauseRevert {
		return ""
	}
	if r, ok := state.Find[*object.Revision](v, object.Ref{Kind: object.KindRevision, Name: object.RevisionName(p.Stack, back.Spec.Parent)}); ok {
		return r.Spec.Placements[p.Namespace+"/"+p.Name]
	}
	return ""
}

// runningRevisions caches the running revisions of all stacks between rounds.
type runningRevisions struct {
	of      *state.Snapshot
	list    []*object.Revision // the oldest first
	byStack map[string]*object.Revision
	merged  map[string]string // their placements; nil until they are needed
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
	var list []*object.Revision
	r.ended, r.byStack = nil, map[string]*object.Revision{}
	for s := range state.All[*object.Stack](v, object.KindStack) {
		if rev := runningRevision(v, s.Name); rev != nil {
			list, r.byStack[s.Name] = append(list, rev), rev
		} else if rev, ok := v.NewestRevision(s.Name); ok && len(rev.Spec.Order) > 0 && rev.Status.Phase == object.RevisionHealthy {
			r.ended = append(r.ended, rev)
		}
	}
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

// runningRevision returns the newest revision of a stack if it is running, or nil.
func runningRevision(v *state.Snapshot, stack string) *object.Revision {
	if r, ok := v.NewestRevision(stack); ok && (r.Status.Phase == object.RevisionRunning || r.Status.Phase == "") {
		return r
	}
	return nil
}
