package config

import (
	"path/filepath"
	"slices"
	"sync"

	"github.com/alecthomas/kong"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/parallel"
	"github.com/berthdev/berth/cmd/internal/cli"
	"github.com/berthdev/berth/cmd/internal/desired"
	"github.com/berthdev/berth/cmd/internal/stacks"
	"github.com/berthdev/berth/hcl"
)

// AllFlag selects all stacks below a directory.
type AllFlag struct {
	All allDirectory `complete:"directory" help:"Use all stacks in and below a directory, which may follow the flag. Default: the current directory, or that of --chdir."`
}

// AllIn returns the flag with a directory.
func AllIn(dir string) AllFlag { return AllFlag{allDirectory(dir)} }

// Root returns the directory of the flag, or else that of -C.
func (f AllFlag) Root(s *cli.Session) string {
	if filepath.IsAbs(string(f.All)) {
		return string(f.All)
	}
	return filepath.Join(s.Flags.Chdir, string(f.All))
}

// allDirectory is the value of a flag whose directory is optional. It is empty if the flag is not given.
type allDirectory string

// IsBool declares to kong that the flag needs no value.
func (allDirectory) IsBool() bool { return true }

// Decode takes the next argument as the directory, unless that is a flag.
func (d *allDirectory) Decode(ctx *kong.DecodeContext) error {
	if *d = "."; ctx.Scan.Peek().IsValue() {
		*d = allDirectory(ctx.Scan.Pop().String())
	}
	return nil
}

// Repository is the stacks below a directory.
type Repository struct {
	Stacks []stacks.Stack

	session *cli.Session
	root    string
	others  []string // directories with configuration files and no berth block
	vars    []hcl.VarArgument
}

// FindAll finds the stacks that --all selects, and evaluates their berth blocks. The variables serve all of them.
// It prints the mistakes; the error then has only the exit code.
func FindAll(s *cli.Session, f AllFlag, vars VariableFlags) (*Repository, error) {
	r := &Repository{session: s, root: f.Root(s)}
	dirs, others, err := stacks.Find(r.root)
	if err != nil {
		return nil, err
	}
	r.others, r.Stacks, r.vars = others, make([]stacks.Stack, len(dirs)), sharedArguments(s, vars)
	answers := map[string]string{} // each variable is asked for once
	for i, dir := range dirs {
		o := optionsIn(s, dir)
		if o.Vars = r.vars; o.Input != nil {
			ask := o.Input
			o.Input = func(q hcl.Question) (answer string, err error) {
				if answer, ok := answers[q.Name]; ok {
					return answer, nil
				}
				answer, err = ask(q)
				answers[q.Name] = answer
				return answer, err
			}
		}
		r.Stacks[i] = stacks.Stack{Dir: dir, Options: o}
	}
	unnamed := make([]object.Diagnostics, len(dirs))
	_ = parallel.Each(len(dirs), func(i int) error { // the function returns no error
		unnamed[i] = r.Stacks[i].Identify()
		return nil
	})
	if s.Diagnose(slices.Concat(unnamed...)) || s.Diagnose(stacks.Check(r.Stacks)) {
		return nil, cli.ExitCode(cli.ExitError)
	}
	return r, nil
}

// sharedArguments returns the variables of the flags for several configurations.
func sharedArguments(s *cli.Session, vars VariableFlags) []hcl.VarArgument {
	vars.Shared = true
	return vars.arguments()
}

// CheckCluster refuses stacks that are bound to another cluster than the chosen one.
func (r *Repository) CheckCluster() error {
	for _, x := range r.Stacks {
		if err := r.session.CheckCluster(x.Cluster); err != nil {
			return err
		}
	}
	return nil
}

// Load evaluates the stacks against the cluster. It prints their mistakes; the error then has only the exit code.
func (r *Repository) Load() ([]*hcl.Configuration, error) {
	if err := r.CheckCluster(); err != nil {
		return nil, err
	}
	s, root := r.session, r.root
	git := make(chan Checkout, 1)
	go func() { git <- CheckoutOf(s.Ctx, root) }()
	m := &masters{Session: s}
	a := &desired.Addresses{Read: sync.OnceValues(m.services)}
	for i := range r.Stacks {
		o, dir := &r.Stacks[i].Options, r.Stacks[i].Dir
		o.Read, o.Declared, o.Service, o.Choose = m.read, m.declared, a.Service, a.Choose
		o.Types = func(name string) (hcl.FetchedType, error) { return m.resourceTypeFor(dir, name) }
	}
	configs, diags := r.evaluate()
	others := m.others(diags)
	if failed := s.Diagnose(others); len(others) < len(diags) {
		return nil, m.lost
	} else if failed {
		return nil, cli.ExitCode(cli.ExitError)
	}
	checkout := <-git
	for _, c := range configs {
		c.Source = checkout.below(root, c.Source.Directory).AddTo(c.Source)
	}
	return configs, nil
}

// evaluate evaluates the stacks with their options. It also reports variables and directories that none uses.
func (r *Repository) evaluate() ([]*hcl.Configuration, object.Diagnostics) {
	configs, diags := stacks.Load(r.Stacks)
	if configs != nil {
		diags = slices.Concat(diags, hcl.Undeclared(r.vars, configs), stacks.Forgotten(r.others, configs))
	}
	return configs, diags
}
