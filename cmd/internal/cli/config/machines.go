package config

import (
	"github.com/berthdev/berth/cmd/internal/cli"
	"github.com/berthdev/berth/cmd/internal/stacks/source"
	"github.com/berthdev/berth/hcl"
)

// ApplyMachines plans the machines of a directory and applies the plan after approval. It then binds the directory to their
// cluster, logs the user in, and makes that cluster the current one. The command tree supplies it, because its package
// imports this one.
type ApplyMachines func(s *cli.Session, dir string, autoApprove bool) (clusterID string, err error)

// LoadMachines evaluates a directory of machines, without a cluster. It prints its mistakes; the error then has only the
// exit code.
func LoadMachines(s *cli.Session, dir string, vars VariableFlags) (*hcl.Machines, error) {
	o := optionsIn(s, dir)
	o.Vars = vars.arguments()
	machines, diags := hcl.LoadMachines(dir, o)
	if s.Diagnose(diags) {
		return nil, cli.ExitCode(cli.ExitError)
	}
	machines.Source = source.CheckoutOf(s.Ctx, dir).AddTo(machines.Source)
	return machines, nil
}
