package state

import (
	"slices"

	"github.com/berthdev/berth/cluster/object"
)

// PendingReads returns, for each workload of a stack, the changes of config maps that an apply has written
// without reaching the wave of the workload. The next apply finds no difference in those config maps, so it
// has to take over what follows from them: otherwise a job would not run for its new configuration, and the
// workloads that depend on it would roll without it.
//
// The result is empty if no job is among the workloads, since the others roll by themselves.
func (v *Snapshot) PendingReads(stack string) map[object.Ref][]*object.RevisionChange {
	pending := map[object.Ref][]*object.RevisionChange{}
	for _, rev := range v.RevisionsSinceHealthy(stack) {
		opened := make(map[object.Ref]bool, len(rev.Status.Opened))
		for _, r := range rev.Status.Opened {
			opened[r] = true
			delete(pending, r)
		}
		written := map[object.Ref]*object.RevisionChange{}
		for i := range rev.Spec.Changes {
			if c := &rev.Spec.Changes[i]; c.Ref.Kind == object.KindConfigMap && opened[c.Ref] {
				written[c.Ref] = c
			}
		}
		for _, c := range rev.Unwritten() {
			if t := object.TemplateOf(c.After.Object); t != nil && (c.Runs || c.Ref.Kind.Rolls()) {
				for _, read := range t.ReadRefs(c.Ref.Namespace) {
					if x := written[read]; x != nil {
						pending[c.Ref] = append(pending[c.Ref], x)
					}
				}
			}
		}
	}
	for r := range pending {
		if r.Kind == object.KindJob {
			return pending
		}
	}
	return nil
}

// RevisionsSinceHealthy returns the revisions of a stack that follow its last healthy one, oldest first.
func (v *Snapshot) RevisionsSinceHealthy(stack string) (out []*object.Revision) {
	s, ok := Find[*object.Stack](v, object.Ref{Kind: object.KindStack, Name: stack})
	if !ok {
		return nil
	}
	for n := s.Spec.Revision; n > s.Status.Healthy; n-- {
		rev, ok := Find[*object.Revision](v, object.Ref{Kind: object.KindRevision, Name: object.RevisionName(stack, n)})
		if !ok {
			break
		}
		out = append(out, rev)
	}
	slices.Reverse(out)
	return out
}
