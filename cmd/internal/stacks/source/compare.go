package source

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/image/buildcontext"
	"github.com/berthdev/berth/hcl"
)

// Review is the result of a comparison.
type Review struct {
	Change object.SourceChange
	// Objections are warnings that the plan undoes the work of others. Doubts say that this could not be checked.
	Objections, Doubts object.Diagnostics
}

// Stack is what a checkout is compared with.
type Stack struct {
	Configuration *hcl.Configuration
	Sources       *buildcontext.Cache // nil if the images are not built from this checkout
	Revisions     []*object.Revision  // newest first
	Plan          *object.Plan
}

// effective returns the revisions that record a source and were not reverted, back to the last destroy.
func effective(newestFirst []*object.Revision) (list []*object.Revision) {
	for _, r := range newestFirst {
		reverted := r.Status.Phase == object.RevisionReverted || r.Status.Phase == object.RevisionReverting
		switch {
		case reverted:
		case r.Spec.Cause == "destroy" || r.Spec.Membership == object.MembershipEnds:
			return list
		case r.Spec.Source.Directory != "":
			list = append(list, r)
		}
	}
	return list
}

// Compare compares the checkout with the running revision of a stack.
func (c *Checkout) Compare(ctx context.Context, s Stack) Review {
	r := Review{Change: object.SourceChange{Stack: s.Configuration.Stack, To: c.commit}}
	var in inputs
	if c.top != "" {
		in = c.inputsOf(s.Configuration, s.Sources)
		files := c.uncommittedIn(ctx, in)
		r.Change.Uncommitted = files[:min(len(files), mostListed)]
		r.Change.UncommittedCount = len(files)
	}
	past := effective(s.Revisions)
	if len(past) == 0 {
		return r
	}
	r.Change.From = past[0].Spec.Source.Commit
	if r.Change.From != "" {
		c.compareCommits(ctx, &r, past[0], in.paths())
	}
	if rollback, rejected := lastRollback(past); undoes(s.Plan, rollback) && !c.hasReverted(ctx, rollback, rejected, in.paths()) {
		r.Objections = append(r.Objections, rollbackObjection(rollback, rejected))
	}
	return r
}

func warning(summary, format string, args ...any) object.Diagnostic {
	return object.Diagnostic{Severity: object.SeverityWarning, Summary: summary, Detail: fmt.Sprintf(format, args...)}
}

// describe returns the commit of a revision for a sentence.
func describe(s object.Source) string {
	if s.Subject == "" {
		return fmt.Sprintf("commit %.7s", s.Commit)
	}
	return fmt.Sprintf("commit %.7s %.60q", s.Commit, s.Subject)
}

func (c *Checkout) compareCommits(ctx context.Context, r *Review, running *object.Revision, paths []string) {
	const lacks, unknown = "Checkout lacks the running commit", "Cannot compare with the running commit"
	const update = "Run git pull, or merge that commit. If it was amended or rebased, nothing needs to be merged."
	was := running.Spec.Source
	commit, base := strings.TrimSuffix(was.Commit, dirty), ""
	if c.commit != "" {
		base = c.top.mergeBase(ctx, commit)
	}
	runs := fmt.Sprintf("The stack %s runs %s", running.Spec.Stack, describe(was))
	switch {
	case c.commit == "":
		r.Doubts = append(r.Doubts, warning(unknown, "%s, but git finds no commit in this directory. Check that its files are current.", runs))
	case base == "" && c.shallow:
		r.Doubts = append(r.Doubts, warning(unknown, "%s, which this shallow clone does not reach. To compare them, run: git fetch --unshallow", runs))
	case base == "" && was.Repository != "" && was.Repository != c.repository:
		r.Objections = append(r.Objections, warning("Stack was released from another repository", "%s, which has no history in common with this checkout. This plan replaces that project."+
			"\nTo run both, choose another stack and namespace in the berth block.", runs))
	case base == "":
		r.Objections = append(r.Objections, warning(lacks, "%s, which this clone does not have. This plan would remove its changes.\n%s", runs, update))
	default:
		if err := c.listCommits(ctx, &r.Change, commit, base, paths); err != nil {
			r.Doubts = append(r.Doubts, warning(unknown, "%s, and git log has failed: %v.", runs, err))
		}
		if r.Change.RemovedCount > 0 {
			r.Objections = append(r.Objections, warning(lacks, "%s, which is not on this branch. This plan would remove its changes.\n%s", runs, update))
		}
	}
}

// listCommits adds the commits that change some paths. Those that were squashed or cherry-picked are not removed.
func (c *Checkout) listCommits(ctx context.Context, change *object.SourceChange, running, base string, paths []string) (err error) {
	if slices.Contains(paths, ".") {
		paths = nil // git is much faster without them
	}
	list := func(side string) ([]object.GitCommit, int, error) {
		selection := []string{"--no-merges", side, running + "...HEAD", "--"}
		found, count, err := c.top.commits(ctx, slices.Concat([]string{"--cherry-pick"}, selection, paths)...)
		if err != nil { // a partial clone lacks the contents by which patches are compared
			return c.top.commits(ctx, append(selection, paths...)...)
		}
		return found, count, nil
	}
	change.Added, change.AddedCount, err = list("--right-only")
	if err == nil && base != running && !c.top.repeats(ctx, base, running, paths) {
		change.Removed, change.RemovedCount, err = list("--left-only")
	}
	change.Compared = err == nil
	return err
}
