package machine

import (
	"github.com/berthdev/berth/cmd/internal/cli"
	"github.com/berthdev/berth/cmd/internal/daemon/noded"
)

// LeaseGuardCmd is `berth lease-guard`, which an agent starts for its pods with stop_when_cut_off.
type LeaseGuardCmd struct {
	File string `arg:"" help:"File in which the agent records the leases."`
}

// Run stops each pod when its lease ends.
func (c LeaseGuardCmd) Run(s *cli.Session) error { return noded.GuardLeases(s.Ctx, c.File, s.Stdout) }
