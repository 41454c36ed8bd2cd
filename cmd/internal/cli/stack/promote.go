package stack

import (
	"errors"
	"fmt"
	"io/fs"
	"os"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/cli"
	"github.com/berthdev/berth/cmd/internal/cli/config"
	"github.com/berthdev/berth/cmd/internal/stacks/promotion"
)

// PromoteCmd is `berth promote`. Its cluster and variables are those of the environment to promote to.
type PromoteCmd struct {
	config.VariableFlags
	config.AllFlag
	cli.JSONFlag
	From string `arg:"" type:"path" help:"Release file that berth apply --release-into has written."`
	To   string `arg:"" type:"path" help:"Release file to update. Pass the cluster and the variables of its environment."`
}

// promoteResult is the JSON output of promote.
type promoteResult struct {
	Changed bool   `json:"changed"`
	Commit  string `json:"commit"` // that the updated file has now
}

// Run evaluates both releases, and updates the file if they differ. It does not compare with what the cluster runs,
// because the current release may still be rolling out, or may have failed.
func (c *PromoteCmd) Run(s *cli.Session) error {
	candidate, err := c.evaluate(s, c.From)
	if err != nil {
		return err
	}
	current, err := c.current(s)
	if err != nil {
		return err
	}
	next, changed := promotion.Next(current, candidate)
	if changed && current.Commit != "" {
		if err := next.CheckIncludes(s.Ctx, c.Root(s), current.Release); err != nil {
			return err
		}
		if current.Stacks == nil {
			fmt.Fprintf(s.Stderr, "The current release, commit %.12s, can no longer be evaluated, so it is replaced.\n", current.Commit)
		}
	}
	if !changed {
		next = current.Release
	} else if err := cli.WriteWithMode(c.To, cli.PublicFile, next.Write); err != nil {
		return err
	}
	switch {
	case c.JSON:
		return s.JSON(promoteResult{changed, next.Commit})
	case changed:
		fmt.Fprintf(s.Stdout, "Wrote commit %.12s and %s to %s.\n", next.Commit, cli.Plural(len(next.Images), "image"), c.To)
	default:
		fmt.Fprintf(s.Stdout, "Nothing to promote. Commit %.12s gives the same objects and images as the release in %s.\n", candidate.Commit, c.To)
	}
	return nil
}

// current evaluates the release to replace. It has no stacks if there is none yet, or if it no longer fits the
// variables: a promotion is what repairs that.
func (c *PromoteCmd) current(s *cli.Session) (promotion.Evaluated, error) {
	if _, err := os.Stat(c.To); errors.Is(err, fs.ErrNotExist) {
		return promotion.Evaluated{}, nil
	}
	current, err := c.evaluate(s, c.To)
	broken := errors.Is(err, cli.ExitCode(cli.ExitError)) || object.IsCode(err, object.CodeInvalid) || object.IsCode(err, object.CodeNotFound)
	if current.Commit == "" || !broken || s.Ctx.Err() != nil {
		return current, err
	}
	return current, nil
}

// evaluate returns the release in a file with its desired states.
func (c *PromoteCmd) evaluate(s *cli.Session, file string) (promotion.Evaluated, error) {
	r, err := promotion.ReadRelease(file)
	out := promotion.Evaluated{Release: r}
	if err != nil {
		return out, err
	}
	dir, remove, err := checkOut(s, r, c.Root(s))
	if err != nil {
		return out, err
	}
	defer remove()
	out.Stacks, _, err = desiredOfAll(s, PlanFlags{VariableFlags: c.VariableFlags, AllFlag: config.AllIn(dir)}, nil, false, nil)
	return out, err
}
