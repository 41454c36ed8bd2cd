package machine

import (
	"github.com/berthdev/berth/cmd/internal/cli"
	"github.com/berthdev/berth/cmd/internal/daemon/noded"
)

// StandInCmd is `berth stand-in`, which an agent starts when it stops and leaves its pods running.
type StandInCmd struct{}

// Run serves the node's ingress and DNS until the next agent takes over.
func (StandInCmd) Run(s *cli.Session) error { return noded.StandIn(s.Ctx, s.Stdin, s.Stderr) }
