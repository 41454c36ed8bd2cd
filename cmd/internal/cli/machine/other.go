//go:build !linux

package machine

import (
	"context"
	"log/slog"
	"runtime"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/cli"
	"github.com/berthdev/berth/cmd/internal/daemon/preflight"
)

// errLinuxOnly returns the error for commands that need the Linux kernel.
func errLinuxOnly(what string) error {
	return &object.Error{Code: object.CodeInvalid, Message: what + " needs Linux, and this is " + runtime.GOOS,
		Hint: "Run it on a Linux machine, as root; the client commands work here."}
}

// Run returns an error.
func (c *NodeRunCmd) Run(*cli.Session) error { return errLinuxOnly("a node") }

// Run returns an error.
func (c *NodeWireGuardCmd) Run(*cli.Session) error { return errLinuxOnly("a node") }

// Run returns an error.
func (c *ClusterCreateCmd) Run(*cli.Session) error { return errLinuxOnly("a master") }

// Run returns an error.
func (c *ClusterJoinCmd) Run(*cli.Session) error { return errLinuxOnly("a master or node") }

// Run returns an error.
func (c *ClusterRecoverCmd) Run(*cli.Session) error { return errLinuxOnly("a master") }

// Run returns an error.
func (c *ClusterLeaveCmd) Run(*cli.Session) error { return errLinuxOnly("a master or node") }

// Run returns an error.
func (c *ClusterFactsCmd) Run(*cli.Session) error { return errLinuxOnly("a master or node") }

// Run returns an error.
func (c *ClusterConfigureCmd) Run(*cli.Session) error { return errLinuxOnly("a master or node") }

// Run returns an error.
func (c *ClusterForgetCmd) Run(*cli.Session) error { return errLinuxOnly("a master") }

// needs returns nothing, because the check of the kernel fails anyway.
func (m *MachineFlags) needs(context.Context, ...object.Role) preflight.Needs {
	return preflight.Needs{}
}

func isCreatedService(*cli.Session) bool { return false }

// Run returns an error.
func (c *ClusterGuardCmd) Run(*cli.Session) error { return errLinuxOnly("a master or node") }

func keepPortsGuarded(*cli.Session, *slog.Logger) {}
