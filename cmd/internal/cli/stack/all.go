package stack

import (
	"time"

	"github.com/berthdev/berth/cluster/client"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/plan"
	"github.com/berthdev/berth/cmd/internal/cli"
	"github.com/berthdev/berth/cmd/internal/cli/config"
	"github.com/berthdev/berth/cmd/internal/desired"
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
		for {
			rows, err := listHistory(s, cl, client.ListOptions{Stack: stack, Rows: true})
			if err != nil || rows.revisions[0].Status.Phase.Final() || rows.revisions[0].Spec.Sequence.First == "" {
				return ignoreUnreadable(err)
			}
			refused := object.Errorf(object.CodeConflict, rows.revisions[0].Ref(), "is being rolled out together with other stacks")
			refused.Revision, refused.Hint = refused.Ref, "To revert all of them: berth rollout abort --stack "+stack
			if err := newTracker(ctx, s, cl, true).awaitUnfinished(refused, 1, true); err != nil {
				return err
			}
		}
	}
}

// desiredOfAll returns the desired states of the stacks that --all selects, and their configurations. For a
// destroy it evaluates only their berth blocks.
func desiredOfAll(s *cli.Session, f PlanFlags, destroy bool, before beforePlan) (all []plan.Desired, configs []*hcl.Configuration, err error) {
	if len(f.Target) > 0 || f.Overrides != (config.Overrides{}) {
		return nil, nil, &object.Error{Code: object.CodeInvalid, Message: "--all cannot be combined with --target, --stack or --namespace",
			Hint: "Use variables in the berth blocks to choose stacks and namespaces, or plan one directory with -C."}
	}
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
	configs, err = r.Load()
	for _, c := range configs {
		all = append(all, desired.Of(c))
	}
	return all, configs, err
}
