package stack

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/berthdev/berth/cluster/client"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/plan"
	"github.com/berthdev/berth/cmd/internal/cli"
	"github.com/berthdev/berth/cmd/internal/cli/config"
	"github.com/berthdev/berth/cmd/internal/stacks/release"
	"github.com/berthdev/berth/cmd/internal/stacks/source"
)

// EnvironmentFlags name the environment of the stacks that --all selects.
type EnvironmentFlags struct {
	Environment     string `kong:"-"` // the global flag, unless it selects a copy
	FromEnvironment string `placeholder:"NAME" group:"environments" help:"Allow stacks of this environment to move to the one that --environment names. With the same name, confirm that the directory has all its stacks."`
}

// SelectGroup is called if --environment names a group of stacks.
func (f *EnvironmentFlags) SelectGroup(name string) { f.Environment = name }

// SelectGroup is called if --environment names a group of stacks.
func (f *ReleaseFlags) SelectGroup(name string) { f.Environment = name }

// NeedsConfiguration is false, because the history is enough.
func (*ReleaseFlags) NeedsConfiguration() bool { return false }

// NeedsConfiguration is false, because a destroy needs only a name.
func (*DestroyCmd) NeedsConfiguration() bool { return false }

// NeedsConfiguration reports whether the command evaluates the configuration.
func (c *PlanStackCmd) NeedsConfiguration() bool { return !c.Destroy }

// NeedsConfiguration reports whether the command evaluates the configuration.
func (c *ApplyCmd) NeedsConfiguration() bool { return !c.Destroy && c.Plan == "" }

// environment returns the environment of a request, or nil. A destroy needs only its name.
func (f PlanFlags) environment(s *cli.Session, destroy bool, data string) (*plan.Environment, error) {
	switch {
	case f.EnvironmentFlags == EnvironmentFlags{}:
		return nil, nil
	case f.Environment == "":
		return nil, &object.Error{Code: object.CodeInvalid, Message: "--from-environment needs --all and --environment"}
	case f.All == "" && (!destroy || len(f.Target)+len(f.Var)+len(f.VarFile) > 0 || f.Overrides != config.Overrides{}):
		return nil, &object.Error{Code: object.CodeInvalid, Message: "--environment needs --all",
			Hint: "If this directory is the whole environment, add --all: its other stacks are then destroyed. To change a single stack, omit --environment. The stack stays a member of its environment."}
	}
	e := &plan.Environment{Name: f.Environment, From: f.FromEnvironment, Destroy: destroy, Data: data, OnFailure: f.OnFailure}
	if f.All == "" {
		return e, nil
	}
	root, err := filepath.Abs(f.Root(s))
	e.Source = source.CheckoutOf(s.Ctx, root).AddTo(object.Source{Directory: filepath.ToSlash(root)})
	return e, err
}

// goneStacks returns a function that reports whether the plan of an environment destroys a stack.
func goneStacks(s *cli.Session, e *plan.Environment, r *config.Repository) (func(string) bool, error) {
	if err := r.CheckCluster(); err != nil {
		return nil, err
	}
	cl, err := s.Connect()
	if err != nil {
		return nil, err
	}
	past, err := readEnvironment(s, cl, e.Name)
	if err != nil {
		return nil, err
	}
	directories := map[string]string{}
	for _, x := range r.Stacks {
		directories[x.Name] = x.Identity.Source.Directory
	}
	missing, gone := past.Missing(e, directories)
	if gone && len(missing) > 0 {
		if path := source.NotCheckedOut(s.Ctx, e.Source.Directory); path != "" {
			return nil, &object.Error{Code: object.CodeInvalid, Message: fmt.Sprintf("the plan would destroy the stack %s, but the checkout is incomplete: it lacks %q", missing[0], path),
				Hint: "For a submodule, run: git submodule update --init --recursive\nFor a sparse checkout, run: git sparse-checkout disable"}
		}
	}
	return func(stack string) bool { return gone && slices.Contains(missing, stack) }, nil
}

// ReleaseFlags select several stacks for a command that needs only their history.
type ReleaseFlags struct {
	config.AllFlag
	config.VariableFlags
	Environment string `kong:"-"` // the global flag, unless it selects a copy
}

// selected returns the history of the stacks that the flags select, or nil if the command is for a single stack.
func (f ReleaseFlags) selected(s *cli.Session, stack string, rows bool) (*release.History, error) {
	switch several := f.All != "" || f.Environment != ""; {
	case !several && len(f.Var)+len(f.VarFile) > 0:
		return nil, &object.Error{Code: object.CodeInvalid, Message: "--var and --var-file need --all", Hint: "Choose a single stack with --stack."}
	case !several:
		return nil, nil
	case stack != "":
		return nil, &object.Error{Code: object.CodeInvalid, Message: "--stack cannot be combined with --all or --environment"}
	}
	if info, err := os.Stat(f.Root(s)); err != nil || !info.IsDir() {
		return nil, &object.Error{Code: object.CodeNotFound, Message: "there is no directory " + f.Root(s), Hint: "--all takes a directory. Put other arguments before it."}
	}
	cl, err := s.Connect()
	if err != nil {
		return nil, err
	}
	stacks, err := client.List[*object.Stack](s.Ctx, cl, object.KindStack, client.ListOptions{})
	name := f.Environment
	if err == nil && name == "" {
		name, stacks, err = f.configured(s, stacks)
	}
	if err != nil {
		return nil, err
	}
	past, err := readReleases(s, cl, name, stacks, rows)
	if err == nil && len(past.Entries) == 0 {
		return nil, &object.Error{Code: object.CodeNotFound, Message: fmt.Sprintf("there is no environment %.80q that you may read", name), Hint: "berth get stacks shows the environment of each stack."}
	}
	return past, err
}

// isPartOf reports whether the environment may have stacks outside the directory.
func (f ReleaseFlags) isPartOf(s *cli.Session, past *release.History) bool {
	e, err := PlanFlags{AllFlag: f.AllFlag, EnvironmentFlags: EnvironmentFlags{Environment: past.Environment}}.environment(s, false, "")
	if e == nil {
		return err != nil
	}
	_, whole := past.Missing(e, nil)
	return !whole
}

// configured returns the environment of the stacks below the directory. If they have none, it returns only them.
func (f ReleaseFlags) configured(s *cli.Session, all []*object.Stack) (environment string, stacks []*object.Stack, err error) {
	r, err := config.FindAll(s, f.AllFlag, f.VariableFlags)
	if err == nil {
		err = r.CheckCluster()
	}
	if err != nil {
		return "", nil, err
	}
	names, environments := map[string]bool{}, map[string]bool{}
	for _, x := range r.Stacks {
		names[x.Name] = true
	}
	for _, x := range all {
		if names[x.Name] {
			stacks, environment, environments[x.Spec.Environment] = append(stacks, x), x.Spec.Environment, true
		}
	}
	const hint = "Name the environment with --environment, or give its variables with --var-file."
	switch {
	case len(stacks) == 0:
		return "", nil, &object.Error{Code: object.CodeNotFound, Message: "none of the stacks below " + f.Root(s) + " has been applied", Hint: hint}
	case len(environments) > 1:
		return "", nil, &object.Error{Code: object.CodeInvalid, Message: "the stacks below " + f.Root(s) + " do not belong to one environment", Hint: hint}
	case environment == "":
		return "", stacks, nil
	}
	return environment, all, nil
}

// readEnvironment returns the history of an environment.
func readEnvironment(s *cli.Session, cl *client.Client, name string) (*release.History, error) {
	stacks, err := client.List[*object.Stack](s.Ctx, cl, object.KindStack, client.ListOptions{})
	if err != nil {
		return nil, err
	}
	return readReleases(s, cl, name, stacks, true)
}

// readReleases returns the history of those stacks that belong to an environment. rows omits the objects of changes.
func readReleases(s *cli.Session, cl *client.Client, name string, stacks []*object.Stack, rows bool) (*release.History, error) {
	var revisions []*object.Revision
	for _, x := range stacks {
		if x.Spec.Environment != name {
			continue
		}
		past, err := listHistory(s, cl, client.ListOptions{Stack: x.Name, Rows: rows})
		if ignoreUnreadable(err) != nil {
			return nil, err
		}
		revisions = append(revisions, past.revisions...)
	}
	return release.Of(name, stacks, revisions), nil
}
