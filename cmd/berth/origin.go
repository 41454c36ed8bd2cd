package main

import (
	"cmp"
	"context"
	"fmt"
	"os/exec"
	"strings"

	"github.com/berthdev/berth/cluster/client"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/plan"
	"github.com/berthdev/berth/hcl"
	"github.com/berthdev/berth/planner"
)

// checkout is what git knows of a directory; see object.Source.
type checkout struct{ commit, path, repository string }

// checkoutOf asks git about a directory. The result is empty if it is not in a checkout.
func checkoutOf(ctx context.Context, dir string) checkout {
	git := func(args ...string) (string, error) {
		out, err := exec.CommandContext(ctx, "git", append([]string{"-C", dir}, args...)...).Output()
		return strings.TrimRight(string(out), "\r\n"), err
	}
	out, err := git("rev-parse", "--is-shallow-repository", "--show-prefix")
	if err != nil {
		return checkout{}
	}
	shallow, prefix, _ := strings.Cut(out, "\n")
	c := checkout{path: cmp.Or(strings.TrimSuffix(prefix, "/"), ".")}
	commit, err := git("rev-parse", "HEAD")
	if err != nil {
		return c // the repository has no commit yet
	}
	if changed, err := git("status", "--porcelain", "--", "."); err != nil || changed != "" {
		commit += "-dirty"
	}
	c.commit = commit
	if shallow == "false" {
		if first, err := git("rev-list", "--first-parent", "--max-parents=0", "HEAD", "--"); err == nil {
			c.repository = first
		}
	}
	return c
}

// addTo returns a source with what git knows of it.
func (c checkout) addTo(s object.Source) object.Source {
	s.Commit, s.Path, s.Repository = c.commit, c.path, c.repository
	return s
}

// identity returns the identity of the configuration in the directory of -C, without evaluating it.
func (s *session) identity() (hcl.Identity, bool) {
	id, ok := hcl.IdentityOf(s.flags.Chdir)
	if ok {
		id.Source = checkoutOf(s.ctx, s.flags.Chdir).addTo(id.Source)
	}
	return id, ok
}

// origin returns the origin of a request that does not contain the configuration's objects. It is
// nil if the flag --stack or the configuration names the stack.
func (s *session) origin(flag string) *plan.Origin {
	if flag != "" {
		return nil
	}
	id, _ := s.identity()
	return originOf(id)
}

func originOf(id hcl.Identity) *plan.Origin {
	if !id.Source.DefaultName {
		return nil
	}
	return &plan.Origin{Source: id.Source, Blocks: id.Blocks}
}

// announce prints which stack a command has found by the name of its directory: on a terminal
// always, and as a warning if that stack came from another configuration. Standard output is left
// to the command, since scripts read it.
func (s *session) announce(id hcl.Identity) error {
	if !id.Source.DefaultName {
		return nil
	}
	cl, err := s.connect()
	if err != nil {
		return err
	}
	past, err := s.listHistory(cl, client.ListOptions{Stack: id.Stack, Rows: true})
	if ignoreUnreadable(err) != nil { // the command may need fewer rights
		return err
	}
	other := ""
	if last := planner.LastConfigured(past.revisions); last != nil {
		other = planner.OtherSource(last.Spec.Source, checkoutOf(s.ctx, s.flags.Chdir).addTo(id.Source))
	}
	if other != "" {
		s.diagnose(object.Diagnostics{{Severity: object.SeverityWarning, Summary: "Stack was applied from another configuration",
			Detail: fmt.Sprintf("This command uses the stack %q, after the name of the directory. That stack %s. Choose the stack with --stack, or in the configuration: berth { stack = \"NAME\" }.", id.Stack, other)}})
	} else if terminal(s.stderr) {
		fmt.Fprintf(s.stderr, "Using the stack %s, after the name of the directory.\n", id.Stack)
	}
	return nil
}
