package stack

import (
	"fmt"

	"github.com/berthdev/berth/cluster/client"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/plan"
	"github.com/berthdev/berth/cmd/internal/cli"
	"github.com/berthdev/berth/cmd/internal/stacks/source"
	"github.com/berthdev/berth/hcl"
	"github.com/berthdev/berth/planner"
)

// planOrigin returns the origin of a request that does not contain the configuration's objects. It is
// nil if the flag --stack or the configuration names the stack.
func planOrigin(s *cli.Session, flag string) *plan.Origin {
	if flag != "" {
		return nil
	}
	id, ok := s.Identity()
	if ok {
		id.Source = source.CheckoutOf(s.Ctx, s.Flags.Chdir).AddTo(id.Source)
	}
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
func announce(s *cli.Session, id hcl.Identity) error {
	if !id.Source.DefaultName {
		return nil
	}
	cl, err := s.Connect()
	if err != nil {
		return err
	}
	past, err := listHistory(s, cl, client.ListOptions{Stack: id.Stack, Rows: true})
	if ignoreUnreadable(err) != nil { // the command may need fewer rights
		return err
	}
	other := ""
	if last := planner.LastConfigured(past.revisions); last != nil {
		other = planner.OtherSource(last.Spec.Source, source.CheckoutOf(s.Ctx, s.Flags.Chdir).AddTo(id.Source))
	}
	if other != "" {
		s.Diagnose(object.Diagnostics{{Severity: object.SeverityWarning, Summary: "Stack was applied from another configuration",
			Detail: fmt.Sprintf("This command uses the stack %q, which is named after the directory. That stack %s. Choose the stack with --stack, or in the configuration: berth { stack = \"NAME\" }.", id.Stack, other)}})
	} else if cli.IsTerminal(s.Stderr) {
		fmt.Fprintf(s.Stderr, "Using the stack %s, which is named after the directory.\n", id.Stack)
	}
	return nil
}
