// Package outcome decides whether the changes of a revision were carried out. For a revision that
// was superseded, the answer depends on what its successors did.
package outcome

import (
	"slices"

	"github.com/berthdev/berth/cluster/object"
)

// State is how the rollout of a revision has ended.
type State string

// The states. Only Complete means that every change was carried out.
const (
	Pending    State = "pending" // it has not ended
	Complete   State = "complete"
	Paused     State = "paused"     // it waits for a decision
	Reverted   State = "reverted"   // it failed, and its changes were put back
	Failed     State = "failed"     // it failed, and its changes were not all put back
	Superseded State = "superseded" // a successor dropped or replaced changes, or did not become healthy
)

// History is what a caller may read about a revision and the time after it.
type History struct {
	// Revision must have the objects of its changes if it was superseded. The other fields are
	// needed only then.
	Revision *object.Revision
	// Later are the newer revisions of the stack, in any order. A revision is missing if the caller
	// may read none of its changes.
	Later []*object.Revision
	// Stack must not have been read after the revisions. It is nil if it cannot be read.
	Stack *object.Stack
}

// Outcome is the result of a revision.
type Outcome struct {
	State State
	// Successor is the later revision that decided the state, or that a pending outcome waits for.
	// It is nil unless the revision was superseded.
	Successor *Successor
	Lost      []Loss
	// WaitsFor is the paused revision of its sequence, if the revision is Paused only because of that one.
	WaitsFor *object.Revision
}

// Successor is a revision that has taken over from a superseded one.
type Successor struct {
	Number int    `json:"number"`
	Author string `json:"author,omitempty"`
	// Revision is nil, and Author is empty, if the caller may not read it.
	Revision *object.Revision `json:"-"`
}

// Loss is a change that was not carried out because of the successor.
type Loss struct {
	// Ref and Address are empty for the changes of a wave that the caller may not read.
	Ref     object.Ref `json:"ref,omitzero"`
	Address string     `json:"address,omitempty"`
	Wave    int        `json:"wave"`
	How     string     `json:"how"`
}

// The values of Loss.How.
const (
	Dropped  = "dropped"  // it was never written
	Replaced = "replaced" // the successor changed the object in another way before this change was healthy
)

// Of returns the outcome of a revision.
//
// A superseded revision is complete if each of its changes was written, by itself or equally by a
// successor; if no successor overwrote one before it was healthy; and if the successor that became
// responsible for them is healthy. Revisions after that successor do not matter, so the outcome
// stays the same whenever it is asked for.
func Of(h History) Outcome {
	switch h.Revision.Status.Phase {
	case object.RevisionHealthy:
		return Outcome{State: Complete}
	case object.RevisionPaused:
		return Outcome{State: Paused}
	case object.RevisionReverted:
		return Outcome{State: Reverted}
	case object.RevisionFailed:
		return Outcome{State: Failed}
	case object.RevisionSuperseded:
		return h.superseded()
	}
	return Outcome{State: Pending}
}

// superseded passes the unfinished changes from one successor to the next, until one loses some of
// them or is not superseded itself.
func (h History) superseded() Outcome {
	open, lost := unfinished(h.Revision), unreadableWaves(h.Revision)
	for n := h.Revision.Spec.Number + 1; ; n++ {
		next := h.successor(n)
		if r := next.Revision; r != nil && r.Spec.Cause == object.CauseRevert {
			return Outcome{State: Superseded, Successor: h.successor(r.Spec.Parent)} // it failed, and cannot be read
		}
		var more []Loss
		open, more = inherit(open, next.Revision)
		if lost = append(lost, more...); len(lost) > 0 {
			return Outcome{State: Superseded, Successor: next, Lost: lost}
		}
		if state, last := h.stateOf(next); last {
			return Outcome{State: state, Successor: next}
		}
	}
}

func (h History) successor(n int) *Successor {
	i := slices.IndexFunc(h.Later, func(r *object.Revision) bool { return r.Spec.Number == n })
	if i < 0 {
		return &Successor{Number: n}
	}
	return &Successor{Number: n, Author: h.Later[i].Spec.Author, Revision: h.Later[i]}
}

// stateOf returns the state that a successor gives to the changes that it has inherited. last is
// false if it has passed them on.
func (h History) stateOf(s *Successor) (state State, last bool) {
	if s.Revision == nil { // the stack says which revision is the newest, and which was healthy last
		switch {
		case h.Stack == nil:
			return Superseded, true
		case h.Stack.Status.Healthy == s.Number:
			return Complete, true
		}
		return Pending, h.Stack.Spec.Revision <= s.Number
	}
	switch s.Revision.Status.Phase {
	case object.RevisionHealthy:
		return Complete, true
	case object.RevisionPaused, object.RevisionReverted, object.RevisionFailed:
		return Superseded, true
	}
	return Pending, s.Revision.Status.Phase != object.RevisionSuperseded
}
