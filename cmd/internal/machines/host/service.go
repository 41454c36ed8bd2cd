package host

import (
	"context"
	"strconv"
	"strings"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/machines"
	"github.com/berthdev/berth/cmd/internal/machines/ssh"
)

// journalTimeout is short, because the journal only adds to the message of another failure.
const journalTimeout = 10 * time.Second

// Start enables and starts a service. Unless flags is nil, it first validates and stores them.
func (h *Host) Start(ctx context.Context, role object.Role, flags []string) error {
	return h.control(ctx, "start", role, flags)
}

// Restart is like Start, but also restarts a running service. Invalid flags leave it running.
func (h *Host) Restart(ctx context.Context, role object.Role, flags []string) error {
	return h.control(ctx, "restart", role, flags)
}

// Upgrade restarts a service with a newly activated program. If that keeps crashing, the machine returns to the version
// from, unless the cluster's format may have risen, and Upgrade fails. keepsFormat says that it cannot have risen.
func (h *Host) Upgrade(ctx context.Context, role object.Role, from string, keepsFormat bool) error {
	return h.change(ctx, "upgrade the "+string(role), ssh.Command{Script: script("upgrade.sh"), Args: []string{string(role), from, strconv.FormatBool(keepsFormat)}})
}

func (h *Host) control(ctx context.Context, action string, role object.Role, flags []string) error {
	args := []string{action, string(role)}
	if flags != nil {
		args = append(args, "--set-flags="+string(role))
		args = append(args, flagArguments(role, flags)...)
	}
	return h.change(ctx, action+" the "+string(role), ssh.Command{Script: script("service.sh"), Args: args})
}

// Stop stops and disables a service.
func (h *Host) Stop(ctx context.Context, role object.Role) error {
	return h.change(ctx, "stop the "+string(role), ssh.Command{Script: script("stop.sh"), Args: []string{string(role)}})
}

// Journal returns the last lines of a service's log, or "" if they cannot be read.
func (h *Host) Journal(ctx context.Context, role object.Role) string {
	const tail = `journalctl --unit "berth-$1" --lines 12 --output cat --quiet --no-pager`
	out, err := h.conn.Run(ctx, ssh.Command{Script: tail, Args: []string{string(role)}, Timeout: journalTimeout})
	if err != nil {
		return ""
	}
	return strings.TrimSpace(ssh.Printable(string(out)))
}

func desiredFlags(m machines.Machine, role object.Role) []string {
	if role == object.RoleMaster {
		return m.MasterFlags
	}
	return m.NodeFlags
}

// flagArguments passes the flags of a service to berth cluster create, join or configure.
func flagArguments(role object.Role, flags []string) (args []string) {
	for _, flag := range flags {
		args = append(args, "--"+string(role)+"-flag="+flag)
	}
	return args
}

// flagArgumentsOf is flagArguments for the services of some roles of a machine.
func flagArgumentsOf(m machines.Machine, roles machines.Roles) (args []string) {
	if roles.Master {
		args = append(args, flagArguments(object.RoleMaster, m.MasterFlags)...)
	}
	if roles.Node {
		args = append(args, flagArguments(object.RoleNode, m.NodeFlags)...)
	}
	return args
}
