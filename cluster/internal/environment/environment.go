// Package environment has the masters' rules for environments: which stacks a release adds and destroys, who may
// make it, and what a plan that ignores the environment is warned of. The planner then treats a stack that is gone
// as one that declares nothing.
package environment

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/plan"
	"github.com/berthdev/berth/cluster/rights"
	"github.com/berthdev/berth/cluster/state"
	"github.com/berthdev/berth/planner"
)

// environment is what a state has of one.
type environment struct {
	v       *state.Snapshot
	name    string
	members plan.Members
	former  []string           // members that were destroyed
	past    []*object.Revision // of the former members
	last    int                // the number of the newest release
}

func find(v *state.Snapshot, name string) environment {
	e := environment{v: v, name: name, members: plan.Members{}}
	for s := range state.All[*object.Stack](v, object.KindStack) {
		if s.Spec.Environment != name || name == "" {
			continue
		}
		revisions := planner.Revisions(v, s.Name)
		if len(revisions) > 0 && s.Exists(revisions) {
			e.members[s.Name] = revisions
		} else {
			e.former, e.past = append(e.former, s.Name), append(e.past, revisions...)
		}
		for _, r := range revisions {
			if r.Spec.Release.Environment == name {
				e.last = max(e.last, r.Spec.Release.Number)
			}
		}
	}
	return e
}

func (e environment) names() []string { return slices.Sorted(maps.Keys(e.members)) }

func stackNamed(v *state.Snapshot, name string) (*object.Stack, bool) {
	return state.Find[*object.Stack](v, object.Ref{Kind: object.KindStack, Name: name})
}

// existing returns a stack unless it was destroyed.
func existing(v *state.Snapshot, name string) (*object.Stack, bool) {
	s, ok := stackNamed(v, name)
	return s, ok && s.Exists(planner.Revisions(v, name))
}

// Stale returns an error if the environment of a plan has had another release since the plan was made.
func Stale(v *state.Snapshot, p *object.Plan) error {
	if r := p.Release; r.Environment != "" && find(v, r.Environment).last >= r.Number {
		return &object.Error{Code: object.CodeStale, Hint: "Plan again.",
			Message: fmt.Sprintf("the environment %s has had another release since the plan was made", r.Environment)}
	}
	return nil
}

// RefuseUnplanned refuses a plan by a client that has what only the masters may decide about an environment.
func RefuseUnplanned(p *object.Plan) error {
	if p.Release != (object.Release{}) || slices.ContainsFunc(p.Parts(), func(part *object.Plan) bool { return part.Membership != "" }) ||
		slices.ContainsFunc(p.Changes, func(c object.PlannedChange) bool { return c.DeletedBy != "" }) {
		return &object.Error{Code: object.CodeInvalid, Message: "the masters plan the releases of environments themselves", Hint: "Use POST /v1/plans."}
	}
	return nil
}

// Authorize returns the rights that are missing for the memberships of a plan. Only a writer of a whole stack
// changes its membership, and only a writer of a whole member makes a release.
func Authorize(v *state.Snapshot, may *rights.View, p *object.Plan) []*rights.Missing {
	if p == nil || p.Release.Environment == "" {
		return nil
	}
	for _, part := range p.Parts() {
		if _, ok := existing(v, part.Stack); !ok || part.Membership == "" || !may.ReadsStack(part.Stack) { // an unreadable stack is refused anyway
			continue
		}
		if may.WriteStack(part.Stack) != nil {
			return needsAllStacks(may, part.Stack, "only a writer of the whole stack can change its environment")
		}
	}
	members := find(v, p.Release.Environment).names()
	if len(members) == 0 || slices.ContainsFunc(members, func(stack string) bool {
		return len(may.Write([]string{stack}, nil)) == 0 && may.WriteStack(stack) == nil
	}) {
		return nil
	}
	return needsAllStacks(may, p.Stack, "you may write no stack of the environment "+p.Release.Environment)
}

func needsAllStacks(may *rights.View, stack, because string) []*rights.Missing {
	if m := may.Need(object.Ref{Kind: object.KindStack, Name: stack}, "change", object.Right{May: object.MayWrite, Kind: object.KindStack}, because); m != nil {
		return []*rights.Missing{m}
	}
	return nil
}

// listed returns some names for a message.
func listed(names []string) string {
	const most = 8
	if len(names) > most {
		return fmt.Sprintf("%s and %d more", strings.Join(names[:most], ", "), len(names)-most)
	}
	return strings.Join(names, ", ")
}

func warning(summary, detail string) object.Diagnostics {
	return object.Diagnostics{{Severity: object.SeverityWarning, Summary: summary, Detail: detail}}
}
