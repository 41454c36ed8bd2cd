package object

// CauseRollback is the cause of revisions that return whole stacks to earlier revisions.
const CauseRollback = "rollback"

// Release is one change of an environment. All revisions that its plan becomes have the same one.
type Release struct {
	Environment string `json:"environment,omitempty"` // empty for a rollback of stacks that have no environment
	Number      int    `json:"number,omitempty"`
	// Source is the directory below which the stacks were found, with its commit. A rollback has that of its target.
	Source Source `json:"source,omitzero"`
	// Partial is set if the plan left some stacks of the environment as they were, without comparing them.
	Partial bool `json:"partial,omitempty"`
	// ReturnsTo is the state index of the change to which a rollback returns.
	ReturnsTo uint64 `json:"returns_to,omitempty"`
}

// Membership is what a release changes about the place of a stack in its environment.
type Membership string

// The changes of a membership.
const (
	MembershipJoins Membership = "joins"
	MembershipEnds  Membership = "ends"  // the stack is destroyed, and its data is kept
	MembershipMoves Membership = "moves" // the stack stays a member, and is released from another directory or repository
)

// environmentFor returns the environment of a stack after the plan. A destroyed stack keeps its environment, so
// that a rollback finds it, until a configuration uses its name again.
func (p *Plan) environmentFor(stack *Stack) string {
	switch {
	case p.Membership == MembershipJoins:
		return p.Release.Environment
	case stack.IsDestroyed() && p.Cause == causeApply && p.Release.Environment == "":
		return ""
	}
	return stack.Spec.Environment
}

// Exists reports whether a stack with these revisions was neither destroyed, nor created only by a change that was reverted.
func (o *Stack) Exists(newestFirst []*Revision) bool {
	for _, r := range newestFirst {
		if r.Status.Phase != RevisionReverted && r.Spec.Cause != CauseRevert {
			return !o.IsDestroyed() && r.Spec.Number != o.Status.Destroyed
		}
	}
	return !o.IsDestroyed() && len(newestFirst) < o.Spec.Revision // older revisions were deleted
}
