//go:build !linux && !darwin

package machine

import (
	"runtime"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/cli"
	"github.com/berthdev/berth/cmd/internal/daemon/preflight"
)

func errNoDevCluster() error {
	return &object.Error{Code: object.CodeInvalid, Message: "a development cluster needs Linux or macOS, and this is " + runtime.GOOS,
		Hint: "On Windows, run the Linux program in WSL 2. The client commands work here."}
}

func (c *DevUpCmd) check(s *cli.Session, _ *DevCmd) preflight.Report {
	return preflight.Run(s.Ctx, preflight.Needs{Containers: true})
}

// Run returns an error.
func (c *DevUpCmd) Run(*cli.Session, *DevCmd) error { return errNoDevCluster() }

// Run returns an error.
func (c *DevStatusCmd) Run(*cli.Session, *DevCmd) error { return errNoDevCluster() }

// Run returns an error.
func (c *DevDownCmd) Run(*cli.Session, *DevCmd) error { return errNoDevCluster() }

// Run returns an error.
func (c *DevStopCmd) Run(*cli.Session, *DevCmd) error { return errNoDevCluster() }

// Run returns an error.
func (c *DevStartCmd) Run(*cli.Session, *DevCmd) error { return errNoDevCluster() }

// Run returns an error.
func (c *DevRelayCmd) Run(*cli.Session) error { return errNoDevCluster() }

// Run returns an error.
func (DevShareCmd) Run(*cli.Session) error { return errNoDevCluster() }
