package stack

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/berthdev/berth/cluster/client"
	"github.com/berthdev/berth/cluster/consensus"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/plan"
	"github.com/berthdev/berth/cluster/state"
	"github.com/berthdev/berth/cmd/internal/cli"
	"github.com/berthdev/berth/cmd/internal/cli/lookup"
	"github.com/berthdev/berth/cmd/internal/stacks/desired"
	"github.com/berthdev/berth/cmd/internal/stacks/outcome"
	"github.com/berthdev/berth/planner"
)

// PlanRestoreCmd is `berth plan restore`.
type PlanRestoreCmd struct {
	Snapshot string   `arg:"" complete:"file" help:"Snapshot file written by berth snapshot save."`
	Stack    []string `complete:"stack" placeholder:"NAME" help:"Restore only this stack. Can be repeated. Default: all stacks, including those created after the snapshot."`
	GuardFlags
	lookup.PinFlag
	PlanOutput
	ExplainFlag
}

// Help returns the details for --help.
func (PlanRestoreCmd) Help() string {
	return "The objects of the stacks return to their state in the snapshot, with a new revision for each stack. All are committed together. " +
		"Objects without a stack, tokens, nodes and the history do not change; berth snapshot restore replaces all of those except tokens."
}

// Run requests a plan that restores the stacks from the snapshot.
func (c *PlanRestoreCmd) Run(s *cli.Session) error {
	file, err := filepath.Abs(c.Snapshot)
	if err != nil {
		return err
	}
	backup, then, err := readSnapshot(file)
	if err != nil {
		return err
	}
	cl, err := s.Connect()
	if err != nil {
		return err
	}
	status, err := cl.Status(s.Ctx)
	if err != nil {
		return err
	}
	if backup.Cluster != status.Cluster { // the masters check this, too
		return &object.Error{Code: object.CodeInvalid, Message: fmt.Sprintf("the file %s is a snapshot of cluster %s, but this is cluster %s", c.Snapshot, backup.Cluster, status.Cluster),
			Hint: "Check the current cluster. To get the objects of another one, apply their configurations here: berth -C DIR apply"}
	}
	stacks, err := stacksToRestore(s, cl, then, c.Stack)
	if err != nil {
		return err
	}
	r := &plan.Restore{Snapshot: object.RestoredFrom{File: file, Cluster: backup.Cluster, Index: backup.Index, Time: backup.Time}}
	for _, name := range stacks {
		r.Stacks = append(r.Stacks, planner.FormerOf(then, name))
	}
	p, err := makePlan(s, cl, &plan.Request{Options: c.options(c.GuardFlags, c.PinFlag, c.ExplainFlag), Restore: r})
	if err != nil {
		return err
	}
	return deliver(s, p, c.PlanOutput)
}

// readSnapshot reads a snapshot file with its whole state.
func readSnapshot(file string) (consensus.Backup, *state.Snapshot, error) {
	f, err := os.Open(file)
	if errors.Is(err, fs.ErrNotExist) {
		err = &object.Error{Code: object.CodeNotFound, Message: "there is no snapshot " + file, Hint: "berth snapshot save FILE writes one."}
	}
	if err != nil {
		return consensus.Backup{}, nil, err
	}
	defer f.Close()
	return consensus.ReadBackup(f, os.TempDir())
}

// stacksToRestore returns the stacks of the snapshot and of the cluster, or the requested ones,
// sorted by name.
func stacksToRestore(s *cli.Session, cl *client.Client, then *state.Snapshot, asked []string) ([]string, error) {
	now, err := client.List[*object.Stack](s.Ctx, cl, object.KindStack, client.ListOptions{})
	if err != nil {
		return nil, err
	}
	var names []string
	for x := range state.All[*object.Stack](then, object.KindStack) {
		names = append(names, x.Name)
	}
	for _, x := range now {
		names = append(names, x.Name)
	}
	slices.Sort(names)
	names = slices.Compact(names)
	for _, name := range asked {
		if !slices.Contains(names, name) {
			return nil, &object.Error{Code: object.CodeNotFound, Message: fmt.Sprintf("neither the cluster nor the snapshot has a stack %q", name), Hint: lookup.Suggest(name, names)}
		}
	}
	if len(asked) > 0 {
		names = slices.DeleteFunc(names, func(name string) bool { return !slices.Contains(asked, name) })
	}
	return names, nil
}

// sealedValues returns the encrypted secrets that a plan writes, from the snapshot that it
// restores. If the file no longer exists it returns none: the masters may still have them, or else
// report an error.
func sealedValues(p *object.Plan) ([]object.SealedValue, error) {
	if len(p.Sensitives()) == 0 {
		return nil, nil
	}
	backup, then, err := readSnapshot(p.Restore.Snapshot.File)
	if object.IsCode(err, object.CodeNotFound) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	if backup.Cluster != p.Restore.Snapshot.Cluster || backup.Index != p.Restore.Snapshot.Index || !backup.Time.Equal(p.Restore.Snapshot.Time) {
		return nil, &object.Error{Code: object.CodeStale, Message: p.Restore.Snapshot.File + " is not the snapshot that the plan was made from", Hint: "Plan again."}
	}
	return desired.Sealed(p, then), nil
}

// followRestore follows the revisions of a restore one after the other. Their rollouts run at the
// same time, and each has its own result.
func (t tracker) followRestore(all []object.Applied, kinds []object.Kind) (applyResult, error) {
	stacks := make([]applyResult, len(all))
	for i, a := range all {
		fmt.Fprintf(t.out, "\nStack %s, revision %d:\n", a.Stack, a.Number)
		var err error
		if stacks[i], err = t.toEnd(a, kinds); err != nil {
			return applyResult{}, err
		}
	}
	return resultOfStacks(stacks), nil
}

// printRestored prints the result of each stack of a restore.
func printRestored(s *cli.Session, stacks []applyResult) error {
	var failed []string
	for _, r := range stacks {
		if len(stacks) > 1 {
			fmt.Fprintf(s.Stdout, "\nResult of the stack %s:\n", r.Applied.Stack)
		}
		if err := printResult(s, r); err != nil {
			return err
		}
		if r.Outcome != outcome.Complete {
			failed = append(failed, r.Applied.Stack)
		}
	}
	if len(failed) > 0 && len(failed) < len(stacks) {
		fmt.Fprintf(s.Stderr, "\nNot restored: %s. The other stacks are restored.\n", strings.Join(failed, ", "))
	}
	return nil
}
