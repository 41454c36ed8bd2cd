package view

import (
	"slices"
	"time"

	"github.com/berthdev/berth/cluster/object"
)

// SetRevisions gives a table of stacks the revisions from which its column STATE shows failed releases.
func (t *ObjectTable) SetRevisions(revisions []*object.Revision) {
	byName := make(map[string]*object.Revision, len(revisions))
	for _, r := range revisions {
		byName[r.Name] = r
	}
	i := slices.IndexFunc(t.columns, func(c column) bool { return c.title == "STATE" })
	t.columns[i] = col("STATE", func(o *object.Stack, _ time.Time) string {
		return stackState(o, byName[object.RevisionName(o.Name, o.Spec.Revision)])
	})
}

// stackState returns whether a stack is destroyed or how its last release has failed, and otherwise "-".
// newest is nil if the stack's newest revision is unknown.
func stackState(stack *object.Stack, newest *object.Revision) string {
	if stack.IsDestroyed() {
		return "destroyed"
	}
	if newest == nil {
		return "-"
	}
	switch phase := newest.Status.Phase; {
	case phase == object.RevisionFailed, phase == object.RevisionPaused, phase == object.RevisionReverting, phase == object.RevisionReverted:
		return string(phase)
	case newest.Spec.Cause != object.CauseRevert:
		return "-"
	case phase == object.RevisionHealthy:
		return string(object.RevisionReverted)
	}
	return string(object.RevisionReverting)
}
