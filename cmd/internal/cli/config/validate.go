package config

import (
	"fmt"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/cli"
	"github.com/berthdev/berth/cmd/internal/stacks"
	"github.com/berthdev/berth/cmd/internal/view/display"
	"github.com/berthdev/berth/hcl"
)

// ValidateCmd is `berth validate`.
type ValidateCmd struct {
	VariableFlags
	AllFlag
	cli.JSONFlag
}

// Run checks everything that needs no cluster.
func (c *ValidateCmd) Run(s *cli.Session) error {
	summary, diags, err := c.evaluate(s)
	switch {
	case err != nil:
		return err
	case c.JSON:
		err = display.DiagnosticsJSON(s.Stdout, diags)
	case !s.Diagnose(diags):
		fmt.Fprintf(s.Stdout, "Success! %s.\n", summary)
	}
	if err == nil && diags.HasErrors() {
		return cli.ExitCode(cli.ExitError)
	}
	return err
}

// evaluate returns the mistakes, and a summary if none of them is an error.
func (c *ValidateCmd) evaluate(s *cli.Session) (summary string, _ object.Diagnostics, _ error) {
	if c.All == "" && hcl.DeclaresMachines(s.Flags.Chdir) {
		machines, diags := hcl.LoadMachines(s.Flags.Chdir, Options(s, c.VariableFlags))
		if diags.HasErrors() {
			return "", diags, nil
		}
		return "The configuration is valid: " + cli.Plural(len(machines.Machines), "machine"), diags, nil
	}
	configs, diags, err := c.evaluateStacks(s)
	if err != nil || diags.HasErrors() {
		return "", diags, err
	}
	objects, what := 0, "The configuration is"
	for _, cfg := range configs {
		objects += len(cfg.Objects)
	}
	if len(configs) > 1 {
		what = fmt.Sprintf("The configurations of %d stacks are", len(configs))
	}
	return what + " valid: " + cli.Plural(objects, "object"), diags, nil
}

func (c *ValidateCmd) evaluateStacks(s *cli.Session) ([]*hcl.Configuration, object.Diagnostics, error) {
	if c.All == "" {
		cfg, diags := hcl.Load(s.Flags.Chdir, Options(s, c.VariableFlags))
		return []*hcl.Configuration{cfg}, suggestConvert(diags, s.Flags.Chdir), nil
	}
	r, err := FindAll(s, c.AllFlag, c.VariableFlags)
	if err != nil {
		return nil, nil, err
	}
	configs, diags := r.evaluate()
	return configs, append(diags, stacks.Conflicts(configs)...), nil
}
