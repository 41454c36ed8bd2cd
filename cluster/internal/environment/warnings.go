package environment

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/plan"
	"github.com/berthdev/berth/cluster/rights"
	"github.com/berthdev/berth/cluster/state"
	"github.com/berthdev/berth/planner"
)

// unnamed warns that a plan of several stacks has no environment, and names the stacks that it may have forgotten.
func unnamed(v *state.Snapshot, may *rights.View, stacks []plan.Desired) object.Diagnostics {
	name, sent, entries := "NAME", map[string]bool{}, map[uint64]bool{}
	for i := range stacks {
		sent[stacks[i].Stack] = true
		if s, ok := existing(v, stacks[i].Stack); ok && may.ReadsStack(s.Name) {
			name = cmp.Or(s.Spec.Environment, name)
			for _, r := range planner.Revisions(v, s.Name) {
				entries[r.Created] = r.Spec.Cause == "apply"
			}
		}
	}
	var others []string
	for s := range state.All[*object.Stack](v, object.KindStack) {
		revisions := planner.Revisions(v, s.Name)
		related := s.Spec.Environment == name || slices.ContainsFunc(revisions, func(r *object.Revision) bool { return entries[r.Created] })
		if related && !sent[s.Name] && may.ReadsStack(s.Name) && s.Exists(revisions) {
			others = append(others, s.Name)
		}
	}
	detail := "Without --environment " + name + ", a stack whose directory is deleted keeps running, and is not reported as drift."
	if len(others) > 0 {
		detail += " These stacks were applied together with those of this plan, and are not in it: " + listed(others) + "."
	}
	return warning("No environment", detail)
}

// undoneInPart warns of the newest change of several stacks that the rollback of one undoes only there.
func undoneInPart(v *state.Snapshot, may *rights.View, to *plan.Revision) object.Diagnostics {
	together := map[uint64][]string{}
	for r := range state.All[*object.Revision](v, object.KindRevision) {
		if r.Spec.Stack != to.Stack && len(r.Spec.Changes) > 0 {
			together[r.Created] = append(together[r.Created], r.Spec.Stack)
		}
	}
	for _, r := range planner.Revisions(v, to.Stack) {
		others := together[r.Created]
		undone := slices.ContainsFunc(r.Spec.Changes, func(c object.RevisionChange) bool { return len(to.Only) == 0 || slices.Contains(to.Only, c.Ref) })
		if r.Spec.Number <= to.Number || !undone || len(others) == 0 || r.Spec.Cause == object.CauseRevert || r.Status.Phase == object.RevisionReverted {
			continue
		}
		what, who, command := "a release", "other stacks", "berth rollback --all"
		if x := r.Spec.Release; x.Environment != "" {
			what, command = fmt.Sprintf("release %d of %s", x.Number, x.Environment), "berth rollback --environment "+x.Environment
		}
		if !slices.ContainsFunc(others, func(stack string) bool { return !may.ReadsStack(stack) }) {
			who = listed(others)
		}
		return warning("Rollback undoes part of a release", fmt.Sprintf("Revision %d of %s is part of %s, which also changed %s. Those changes stay. To roll back all stacks together, run: %s",
			r.Spec.Number, to.Stack, what, who, command))
	}
	return nil
}

// outdatedOutputs warns if a rollback restores values that came from outputs which have changed since.
func outdatedOutputs(v *state.Snapshot, may *rights.View, to *plan.Revision) object.Diagnostics {
	target, ok := state.Find[*object.Revision](v, object.Ref{Kind: object.KindRevision, Name: object.RevisionName(to.Stack, to.Number)})
	if !ok {
		return nil
	}
	var changed []string
	for _, u := range may.Trim(target).(*object.Revision).Spec.Uses {
		revisions := planner.Revisions(v, u.Stack)
		then := slices.IndexFunc(revisions, func(r *object.Revision) bool {
			return r.Created <= target.Created && r.Status.Phase != object.RevisionReverted
		})
		if s, ok := stackNamed(v, u.Stack); ok && then >= 0 && may.ReadsOutputs(s) && s.Spec.Outputs[u.Name].Digest() != revisions[then].Spec.Outputs[u.Name].Digest() {
			changed = append(changed, u.String())
		}
	}
	if len(changed) == 0 {
		return nil
	}
	return warning("Rollback restores outdated values", fmt.Sprintf("Revision %d of %s read outputs that have changed since: %s. Its objects get the old values back.", to.Number, to.Stack, listed(changed)))
}
