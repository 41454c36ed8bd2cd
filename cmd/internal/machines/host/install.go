package host

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"

	"github.com/berthdev/berth/cmd/internal/daemon/preflight"
	"github.com/berthdev/berth/cmd/internal/machines"
	"github.com/berthdev/berth/cmd/internal/machines/programs"
	"github.com/berthdev/berth/cmd/internal/machines/ssh"
)

// Install installs system packages, and uploads a program for Activate unless it is nil. That program then checks
// the flags of m and the requirements of a new node. The installed program and the services stay as they are.
func (h *Host) Install(ctx context.Context, m machines.Machine, packages []string, program *programs.Program) error {
	if err := h.installPackages(ctx, m, packages); err != nil {
		return err
	}
	uploaded := ""
	if program != nil {
		if err := h.upload(ctx, program); err != nil {
			return err
		}
		uploaded = program.Version
	}
	return h.check(ctx, m, uploaded)
}

// CheckFlags has the installed program validate the flags of m. It changes nothing.
func (h *Host) CheckFlags(ctx context.Context, m machines.Machine) error {
	args := append([]string{"", "false"}, flagArgumentsOf(m, m.Roles)...)
	if _, err := h.conn.Run(ctx, ssh.Command{Script: script("check.sh"), Args: args}); err != nil {
		return fmt.Errorf("the check of the flags of %s has failed: %w", m.Name, err)
	}
	return nil
}

// checksOfFlags depend on settings that berth doctor does not know. The probe has covered them.
var checksOfFlags = []string{"ports", "ranges", "disk"}

func (h *Host) check(ctx context.Context, m machines.Machine, uploaded string) error {
	args := append([]string{uploaded, strconv.FormatBool(m.Roles.Node)}, flagArgumentsOf(m, m.Roles)...)
	out, err := h.conn.Run(ctx, ssh.Command{Script: script("check.sh"), Args: args})
	if err != nil {
		return fmt.Errorf("the check of the flags and requirements has failed: %w", err)
	}
	var report preflight.Report
	if err := json.Unmarshal(out, &report); err != nil {
		return fmt.Errorf("cannot read the output of berth doctor: %w", err)
	}
	report = slices.DeleteFunc(report, func(r preflight.Result) bool { return slices.Contains(checksOfFlags, r.Check) })
	if err := report.Err("be a node"); err != nil {
		err.Hint = ssh.Printable(err.Hint)
		return err
	}
	return nil
}

// Activate makes an uploaded version the installed one, unless it is already, and refreshes the systemd units. Services
// keep running the previous program until their next start.
func (h *Host) Activate(ctx context.Context, version string) error {
	return h.change(ctx, "install Berth "+version, ssh.Command{Script: script("apt.sh", "activate.sh"), Args: []string{version}})
}
