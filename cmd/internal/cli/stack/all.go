package stack

import (
	"fmt"
	"time"

	"github.com/berthdev/berth/cluster/client"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/plan"
	"github.com/berthdev/berth/cmd/internal/cli"
	"github.com/berthdev/berth/cmd/internal/cli/config"
	"github.com/berthdev/berth/cmd/internal/stacks/desired"
	"github.com/berthdev/berth/hcl"
)

// beforePlan is called for each stack that --all selects, before any of them is evaluated.
type beforePlan func(stack string) error

// awaitSequences returns a beforePlan that waits while a stack rolls out or is reverted together with others,
// as it does after a cancelled job. The masters would refuse the plan, and it would be stale afterwards.
// It adds the time that it takes to waited, which counts against the timeout.
func awaitSequences(s *cli.Session, f ApplyFlags, waited *time.Duration) beforePlan {
	return func(stack string) error {
		ctx, cancel := f.limit(s.Ctx, *waited)
		defer cancel()
		defer func(began time.Time) { *waited += time.Since(began) }(time.Now())
		cl, err := s.Connect()
		if err != nil {
			return err
		}
		_, err = newTracker(ctx, s, cl, true).awaitStacks([]string{stack}, inSequence)
		return err
	}
}

// inSequence reports whether a revision rolls out or reverts together with those of other stacks.
func inSequence(r *object.Revision) bool { return r.Spec.Sequence.First != "" }

// awaitStacks waits until the newest revision of each stack has ended or is not needed, and reports whether it had
// to wait. It does not wait for a person or a node. A revert that does is no error, because a plan may take its place.
func (t tracker) awaitStacks(stacks []string, needed func(*object.Revision) bool) (waited bool, err error) {
	for len(stacks) > 0 {
		rows, err := listHistory(t.s, t.client, client.ListOptions{Stack: stacks[0], Rows: true})
		if ignoreUnreadable(err) != nil {
			return waited, err
		}
		if err != nil || rows.revisions[0].Status.Phase.Final() || !needed(rows.revisions[0]) {
			stacks = stacks[1:]
			continue
		}
		refused := object.Errorf(object.CodeConflict, rows.revisions[0].Ref(), "is being rolled out")
		refused.Revision, refused.Hint = refused.Ref, "To revert it: berth rollout abort --stack "+stacks[0]
		if inSequence(rows.revisions[0]) {
			refused.Message += " together with other stacks"
			refused.Hint = "To revert all of them: berth rollout abort --stack " + stacks[0]
		}
		reverts := rows.revisions[0].Spec.Cause == object.CauseRevert
		if reverts { // it cannot be aborted
			refused.Hint = "Follow it with: berth rollout status --stack " + stacks[0]
		}
		switch held, err := t.awaitUnfinished(refused, 1, true); {
		case held && reverts:
			fmt.Fprintln(t.s.Stderr, "It is a revert that waits for a person or a node. Continuing without it.")
			stacks = stacks[1:]
		case err != nil:
			return true, err
		default:
			waited = true
		}
	}
	return waited, nil
}

// desiredOfAll returns the desired states of the stacks that --all selects, and their configurations. For a
// destroy it evaluates only their berth blocks. e may be nil.
func desiredOfAll(s *cli.Session, f PlanFlags, e *plan.Environment, destroy bool, before beforePlan) (all []plan.Desired, configs []*hcl.Configuration, err error) {
	if len(f.Target) > 0 || f.Overrides != (config.Overrides{}) {
		return nil, nil, &object.Error{Code: object.CodeInvalid, Message: "--all cannot be combined with --target, --stack or --namespace",
			Hint: "Use variables in the berth blocks to choose stacks and namespaces, or plan one directory with -C."}
	}
	defer func() { s.Copy.RenameIn(err) }()
	r, err := config.FindAll(s, f.AllFlag, f.VariableFlags)
	if err != nil {
		return nil, nil, err
	}
	if before != nil {
		if err := r.CheckCluster(); err != nil {
			return nil, nil, err
		}
		for _, x := range r.Stacks {
			if err := before(x.Name); err != nil {
				return nil, nil, err
			}
		}
	}
	if destroy {
		for _, x := range r.Stacks {
			all = append(all, plan.Desired{Stack: x.Name, Cluster: x.Cluster, Source: x.Identity.Source, Origin: originOf(x.Identity)})
		}
		return all, nil, r.CheckCluster()
	}
	if e != nil {
		if r.Gone, err = goneStacks(s, e, r); err != nil {
			return nil, nil, err
		}
	}
	configs, err = r.Load()
	for _, c := range configs {
		all = append(all, withOriginalPaths(desired.Of(c), s.Copy))
	}
	return all, configs, err
}

// withOriginalPaths renames the files of a desired state, because the masters repeat them in errors and sealed warnings.
func withOriginalPaths(d plan.Desired, c *cli.Copy) plan.Desired {
	for i := range d.Objects {
		d.Objects[i].Range = c.Rename(d.Objects[i].Range)
	}
	for i := range d.Moves {
		d.Moves[i].Range = c.Rename(d.Moves[i].Range)
	}
	for i := range d.Removals {
		d.Removals[i].Range = c.Rename(d.Removals[i].Range)
	}
	for i := range d.Imports {
		d.Imports[i].Range = c.Rename(d.Imports[i].Range)
	}
	return d
}
