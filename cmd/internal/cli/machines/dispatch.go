package machines

import (
	"slices"

	"github.com/alecthomas/kong"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/cli"
	"github.com/berthdev/berth/cmd/internal/cli/stack"
	"github.com/berthdev/berth/hcl"
)

// The flags that have a meaning for machines. All others are refused, so that a new flag of stacks is never ignored.
var (
	exclusiveFlags = []string{"reboot", "replace", "lost", "allow-degraded", "recover", "recover-backup"}
	commonFlags    = []string{"chdir", "config", "reason", "override-policy", "override-freeze", "no-color", "input", "json", "output", "jq", "json-into", "allow-outage"}
	planningFlags  = slices.Concat(exclusiveFlags, []string{"var", "var-file", "destroy-data"})
	outputFlags    = []string{"format", "html-into", "out", "expire", "detailed-exitcode"}
	applyFlags     = []string{"auto-approve", "timeout"}
)

// Run runs the selected command. It takes those that concern machines, and leaves the others to their own methods.
func Run(s *cli.Session, line *kong.Context) error {
	given := givenFlags(line)
	var err error
	switch c := line.Selected().Target.Addr().Interface().(type) {
	case *stack.PlanStackCmd:
		if inDirectory(s, c.PlanFlags) {
			return runPlan(s, c, given)
		}
		err = given.refuseForStacks(append([]string{"allow-outage"}, exclusiveFlags...))
	case *stack.ApplyCmd:
		if isSaved(c.Plan) || c.Plan == "" && inDirectory(s, c.PlanFlags) {
			return runApply(s, c, given)
		}
		err = given.refuseForStacks(exclusiveFlags)
	case *stack.DestroyCmd:
		if inDirectory(s, c.PlanFlags) {
			err = errDestroy()
		}
	case *stack.ShowFileCmd:
		if c.Stack == "" && isSaved(c.File) {
			return runShow(s, c)
		}
		if c.Stack == "" && c.File == "" && hcl.DeclaresMachines(s.Flags.Chdir) {
			err = &object.Error{Code: object.CodeInvalid, Message: "machines have no stored state to show",
				Hint: "berth plan compares them with the configuration. berth master list and berth node list show the members."}
		}
	}
	if err != nil {
		return err
	}
	return line.Run()
}

// inDirectory reports whether a command is about the machines in the directory of -C. --all selects only stacks.
func inDirectory(s *cli.Session, f stack.PlanFlags) bool {
	return f.All == "" && hcl.DeclaresMachines(s.Flags.Chdir)
}

func errDestroy() error {
	return &object.Error{Code: object.CodeInvalid, Message: "machines cannot be destroyed",
		Hint: "To remove a machine, set roles = [] in its block and apply. To end the whole cluster, delete the servers at their provider, or run berth cluster leave on each."}
}

// flagNames are the flags on a command line, without those that come from the environment.
type flagNames []string

func givenFlags(line *kong.Context) (names flagNames) {
	for _, p := range line.Path {
		if p.Flag != nil && !p.Resolved {
			names = append(names, p.Flag.Name)
		}
	}
	return names
}

func (given flagNames) refuseForStacks(refused []string) error {
	for _, name := range given {
		if slices.Contains(refused, name) {
			return &object.Error{Code: object.CodeInvalid, Message: "--" + name + " needs a directory of machine blocks",
				Hint: "Choose that directory with -C. To replace the pods of a workload, use berth rollout restart."}
		}
	}
	return nil
}

// acceptOnly returns an error for the first flag that is neither common nor in one of the lists.
func (given flagNames) acceptOnly(lists ...[]string) error {
	accepted := append(slices.Concat(lists...), commonFlags...)
	for _, name := range given {
		switch {
		case slices.Contains(accepted, name):
		case name == "destroy":
			return errDestroy()
		case slices.Contains(planningFlags, name):
			return &object.Error{Code: object.CodeInvalid, Message: "a saved plan cannot be changed", Hint: "Give --" + name + " to berth plan."}
		default:
			return &object.Error{Code: object.CodeInvalid, Message: "--" + name + " does not apply to machines",
				Hint: "Leave it out. The machine blocks determine the cluster, and this command runs all steps itself over SSH."}
		}
	}
	return nil
}
