package planview

import (
	"slices"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/view/phrase"
)

// membershipChange is the stacks that a plan adds to its environment, removes from it, or releases from a new directory.
type membershipChange struct {
	title  string
	level  string // that of a Fact
	stacks []string
}

// memberships returns how a plan changes the members of its environment, for the summaries of reviews.
func memberships(plan *object.Plan) []membershipChange {
	stacks := map[object.Membership][]string{}
	for _, part := range append([]object.StackPart{plan.Part()}, plan.Then...) {
		stacks[part.Membership] = append(stacks[part.Membership], part.Stack)
	}
	return slices.DeleteFunc([]membershipChange{
		{"Stacks to destroy", "alarm", stacks[object.MembershipEnds]},
		{"New in the environment", "", stacks[object.MembershipJoins]},
		{"Released from a new directory", "", stacks[object.MembershipMoves]},
	}, func(x membershipChange) bool { return len(x.stacks) == 0 })
}

// sentence returns the change in one line. quote formats each name.
func (x membershipChange) sentence(quote func(string) string) string {
	names := make([]string, len(x.stacks))
	for i, stack := range x.stacks {
		names[i] = quote(stack)
	}
	return x.title + ": " + phrase.FirstNames(names, mostItems) + "."
}
