package stack

import (
	"fmt"
	"slices"
	"strings"

	"github.com/berthdev/berth/cluster/client"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/plan"
	"github.com/berthdev/berth/cmd/internal/cli"
	"github.com/berthdev/berth/cmd/internal/cli/config"
	"github.com/berthdev/berth/cmd/internal/cli/lookup"
	"github.com/berthdev/berth/cmd/internal/stacks/source"
	"github.com/berthdev/berth/planner"
)

// stackToDestroy returns the request to destroy the stack of --stack or of the configuration. It
// evaluates only the berth block, so the rest may be invalid and lack its variables. It returns nil if
// there is neither the flag nor a configuration that can be parsed.
func stackToDestroy(s *cli.Session, f PlanFlags) (*plan.Desired, error) {
	const setVariables = "Set its variables with --var or --var-file"
	if f.Stack != "" && !object.IsName(f.Stack) {
		return nil, &object.Error{Code: object.CodeInvalid, Message: fmt.Sprintf("--stack %.80q is not the name of a stack", f.Stack), Hint: "berth get stacks lists them."}
	}
	id, ok := config.Identify(s, f.VariableFlags, f.Overrides)
	var d *plan.Desired
	switch {
	case f.Stack != "":
		// The stack may come from another configuration, so this one is not recorded as its source.
		// A binding still applies if it is known, or if variables were given for it.
		d = &plan.Desired{Stack: f.Stack, Cluster: id.Cluster}
		if len(f.Var)+len(f.VarFile) == 0 {
			id.ClusterErr = nil
		}
	case !ok:
		return nil, nil
	case id.StackErr != nil:
		return nil, s.Undetermined("stack", id.StackErr, setVariables+", or choose the stack with --stack.")
	default:
		id.Source = source.CheckoutOf(s.Ctx, s.Flags.Chdir).AddTo(id.Source)
		d = &plan.Desired{Stack: id.Stack, Cluster: id.Cluster, Source: id.Source, Origin: originOf(id)}
	}
	if err := s.CheckBinding(id, setVariables+", or use only --stack."); err != nil {
		return nil, err
	}
	return d, checkDestroyed(s, d.Stack, f.Overrides)
}

// checkDestroyed compares the flags of a destroy with the history of its stack. A destroy always
// concerns the whole stack, so --namespace must not seem to select a part or another instance of it.
func checkDestroyed(s *cli.Session, stack string, flags config.Overrides) error {
	if flags == (config.Overrides{}) {
		return nil
	}
	cl, err := s.Connect()
	if err != nil {
		return err
	}
	past, err := listHistory(s, cl, client.ListOptions{Stack: stack, Rows: true})
	if object.IsCode(err, object.CodeNotFound) { // not an error: a pipeline may clean up what it never created
		s.Diagnose(object.Diagnostics{{Severity: object.SeverityWarning, Summary: "No such stack", Detail: fmt.Sprintf("There is no stack %q that you may see. berth get stacks lists them.", stack)}})
	}
	if err != nil {
		return ignoreUnreadable(err)
	}
	last := planner.LastConfigured(past.revisions)
	if flags.Namespace == "" || last == nil || last.Spec.Source.Namespace == "" || last.Spec.Source.Namespace == flags.Namespace {
		return nil
	}
	return &object.Error{Code: object.CodeInvalid, Message: fmt.Sprintf("the stack %s was applied to the namespace %s, not to %s", stack, last.Spec.Source.Namespace, flags.Namespace),
		Hint: "A destroy deletes all objects of a stack. Choose the stack with --stack; berth get stacks lists them."}
}

// keptVolumesNote returns a paragraph on the volumes that the stacks of an empty plan still keep, or "".
func keptVolumesNote(s *cli.Session, cl *client.Client, p *object.Plan) string {
	stacks := slices.Concat(p.Stacks(), p.Unchanged)
	volumes, _ := lookup.ListVolumes(s, cl, "") // the destroy succeeds even if its user may not read volumes
	var kept []string
	for _, x := range volumes {
		if slices.ContainsFunc(stacks, x.Kept) {
			kept = append(kept, x.Namespace+"/"+x.Name)
		}
	}
	if len(kept) == 0 {
		return ""
	}
	return fmt.Sprintf("\nThe data of %s is still kept: %s. To destroy it, repeat this command with --destroy-data.\n",
		cli.Plural(len(kept), "volume"), strings.Join(kept, ", "))
}
