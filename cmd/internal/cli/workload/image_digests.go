package workload

import (
	"fmt"
	"io"
	"path"
	"slices"

	"github.com/berthdev/berth/cluster/client"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/cli"
	"github.com/berthdev/berth/cmd/internal/cli/lookup"
	"github.com/berthdev/berth/cmd/internal/stacks/promotion"
)

// ImageDigestsCmd is `berth image digests`.
type ImageDigestsCmd struct {
	Stacks []string `arg:"" name:"stack" complete:"stack" help:"Names of stacks, or patterns such as '*-staging'."`
	Out    string   `short:"o" type:"path" placeholder:"FILE" help:"Write the digests to this file, which is left unchanged on an error."`
}

// Run prints or writes the digests, unless a stack is not healthy or a tag has no single digest.
func (c *ImageDigestsCmd) Run(s *cli.Session) error {
	cl, err := s.Connect()
	if err != nil {
		return err
	}
	stacks, err := c.read(s, cl)
	if err != nil {
		return err
	}
	if lookup.IsLimited(s, cl) {
		fmt.Fprintln(s.Stderr, "Note: only the workloads that your grants let you read are checked and listed.")
	}
	digests, found := promotion.Digests(stacks)
	if s.Diagnose(found); found.HasErrors() {
		return cli.ExitCode(cli.ExitError)
	}
	if len(digests) == 0 {
		return &object.Error{Code: object.CodeNotFound, Message: "these stacks run no image by a tag, so there is nothing to promote"}
	}
	if s.Simulated() {
		fmt.Fprintln(s.Stderr, "Note: this cluster is simulated. Its digests are made up, and no real cluster can pull them.")
	}
	if c.Out == "" {
		return promotion.Write(s.Stdout, digests)
	}
	if err := cli.WriteWithMode(c.Out, cli.PublicFile, func(w io.Writer) error { return promotion.Write(w, digests) }); err != nil {
		return err
	}
	fmt.Fprintf(s.Stdout, "Wrote the digests of %s to %s.\n", cli.Plural(len(digests), "image"), c.Out)
	return nil
}

// read returns the stacks that the arguments name.
func (c *ImageDigestsCmd) read(s *cli.Session, cl *client.Client) ([]promotion.Stack, error) {
	before, err := c.matching(s, cl)
	if err != nil {
		return nil, err
	}
	out := make([]promotion.Stack, len(before))
	for i, stack := range before {
		if out[i].Revision, out[i].Workloads, err = lookup.StackWorkloads(s, cl, stack); err != nil {
			return nil, err
		}
	}
	after, err := c.matching(s, cl)
	if err != nil {
		return nil, err
	}
	// The lists are separate requests: they could have parts of two revisions.
	if !slices.EqualFunc(before, after, func(a, b *object.Stack) bool { return a.Name == b.Name && a.Spec.Revision == b.Spec.Revision }) {
		return nil, &object.Error{Code: object.CodeConflict, Message: "a stack was applied while its images were being read", Hint: "Try again when its rollout is complete."}
	}
	return out, nil
}

// matching returns the stacks that match an argument, by name. Each argument must match one.
func (c *ImageDigestsCmd) matching(s *cli.Session, cl *client.Client) ([]*object.Stack, error) {
	all, err := client.List[*object.Stack](s.Ctx, cl, object.KindStack, client.ListOptions{})
	if err != nil {
		return nil, err
	}
	chosen := map[*object.Stack]bool{}
	for _, pattern := range c.Stacks {
		if _, err := path.Match(pattern, ""); err != nil {
			return nil, &object.Error{Code: object.CodeInvalid, Message: fmt.Sprintf("%q is neither the name of a stack nor a pattern such as '*-staging'", pattern)}
		}
		matched := false
		for _, stack := range all {
			if ok, _ := path.Match(pattern, stack.Name); ok {
				chosen[stack], matched = true, true
			}
		}
		if !matched {
			return nil, &object.Error{Code: object.CodeNotFound, Message: fmt.Sprintf("no stack that you may read matches %q", pattern), Hint: "See: berth get stacks"}
		}
	}
	return slices.DeleteFunc(all, func(x *object.Stack) bool { return !chosen[x] }), nil
}
