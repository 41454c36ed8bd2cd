package stack

import (
	"fmt"
	"slices"
	"time"

	"github.com/berthdev/berth/cluster/client"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/cli"
	"github.com/berthdev/berth/cmd/internal/cli/lookup"
	"github.com/berthdev/berth/cmd/internal/stacks/promotion"
)

// releaseBasis is the evidence that an environment runs a commit.
type releaseBasis struct {
	stacks             []string // that the plan has compared
	planned, committed uint64   // the state indexes of the plan and of its revisions
	builds             []promotion.Build
}

func basisOf(job *applyJob) releaseBasis {
	p := &job.request.Plan
	return releaseBasis{stacks: slices.Concat(p.Stacks(), p.Unchanged), planned: p.Index, builds: job.builds}
}

// releasedCommit returns the commit for --release-into, before anything is applied.
func (c *ApplyCmd) releasedCommit(s *cli.Session) (string, error) {
	switch {
	case c.ReleaseInto == "":
		return "", nil
	case c.Detach || c.Destroy:
		return "", &object.Error{Code: object.CodeInvalid, Message: "--release-into cannot be combined with --detach or --destroy"}
	case c.Release != "":
		r, err := promotion.ReadRelease(c.Release)
		return r.Commit, err
	}
	return promotion.CleanCommit(s.Ctx, c.Root(s))
}

// writeRelease writes the file of --release-into after a successful apply. used counts against the timeout.
func (c *ApplyCmd) writeRelease(s *cli.Session, commit string, basis releaseBasis, used time.Duration) (err error) {
	defer func() {
		if err != nil {
			fmt.Fprintln(s.Stderr, "\nThe apply has succeeded, but no release was written.")
		}
	}()
	cl, err := s.Connect()
	if err != nil {
		return err
	}
	ctx, cancel := c.limit(s.Ctx, used)
	defer cancel()
	// The plan may have left some stacks to an earlier rollout.
	if _, err := newTracker(ctx, s, cl, true).awaitStacks(basis.stacks, func(r *object.Revision) bool { return r.Created <= basis.planned }); err != nil {
		return err
	}
	stacks, err := basis.read(s, cl, c.Environment)
	if err != nil {
		return err
	}
	images, found := promotion.ReleaseImages(stacks)
	if s.Diagnose(found) {
		return cli.ExitCode(cli.ExitError)
	}
	if s.Simulated() {
		fmt.Fprintln(s.Stderr, "Note: this cluster is simulated. Its digests are made up, and no real cluster can pull them.")
	}
	return cli.WriteWithMode(c.ReleaseInto, cli.PublicFile, promotion.Release{Commit: commit, Images: images, Builds: basis.builds}.Write)
}

// read returns the members of an environment with their workloads. It fails unless they are as the plan has left them.
func (b releaseBasis) read(s *cli.Session, cl *client.Client, environment string) (out []promotion.Stack, err error) {
	before, err := readEnvironment(s, cl, environment)
	if err != nil {
		return nil, err
	}
	for _, member := range before.Members() {
		if !slices.Contains(b.stacks, member.Name) {
			return nil, &object.Error{Code: object.CodeInvalid, Message: "the plan did not include the stack " + member.Name + " of the environment", Hint: "Apply the directory that has all of its stacks."}
		}
		var x promotion.Stack
		if x.Revision, x.Workloads, err = lookup.StackWorkloads(s, cl, member); err != nil {
			return nil, err
		}
		out = append(out, x)
	}
	after, err := readEnvironment(s, cl, environment)
	if err != nil {
		return nil, err
	}
	for _, e := range after.Entries {
		if e.Index > b.planned && e.Index != b.committed {
			return nil, &object.Error{Code: object.CodeConflict, Ref: e.Revisions[0].Ref(), Message: "has changed the environment since the plan was made", Hint: "Apply again."}
		}
	}
	return out, nil
}
