package host

import (
	"context"
	"slices"

	"github.com/berthdev/berth/cmd/internal/machines"
	"github.com/berthdev/berth/cmd/internal/machines/ssh"
)

func (r *Report) updates() (u machines.Updates) {
	switch {
	case r.updater == "":
		return machines.Updates{Obstacle: "Berth can turn them on only with apt."}
	case r.updater == "refused":
		u.Obstacle = "Its own settings turn them off. Check apt-config dump APT::Periodic, and whether the timers apt-daily and apt-daily-upgrade are masked."
	case !r.has("unattended-upgrade"):
		u.Packages = append(u.Packages, "unattended-upgrades")
	}
	if len(r.timeServices) == 0 {
		u.Packages = append(u.Packages, "systemd-timesyncd")
	}
	timeIsOff := slices.Contains(r.timeServices, "disabled") && !slices.Contains(r.timeServices, "enabled")
	u.Missing = len(u.Packages) > 0 || r.updater == "off" || timeIsOff
	return u
}

// EnableUpdates installs packages, and turns on the distribution's security updates and a time service.
func (h *Host) EnableUpdates(ctx context.Context, m machines.Machine, packages []string) error {
	if err := h.installPackages(ctx, m, packages); err != nil {
		return err
	}
	return h.change(ctx, "turn on security updates", ssh.Command{Script: script("periodic.sh", "updates.sh")})
}
