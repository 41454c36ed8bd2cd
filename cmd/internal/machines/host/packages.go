package host

import (
	"cmp"
	"context"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/berthdev/berth/cmd/internal/daemon/preflight"
	"github.com/berthdev/berth/cmd/internal/machines"
	"github.com/berthdev/berth/cmd/internal/machines/ssh"
)

// distribution has the fields of /etc/os-release.
type distribution struct {
	id, name string
	major    int // 0 for a release in development
}

func parseDistribution(text string) distribution {
	fields := map[string]string{}
	for line := range strings.Lines(text) {
		name, value, _ := strings.Cut(strings.TrimSpace(line), "=")
		fields[name] = strings.Trim(value, `"'`)
	}
	major, _, _ := strings.Cut(fields["VERSION_ID"], ".")
	d := distribution{id: fields["ID"], name: cmp.Or(fields["PRETTY_NAME"], "this distribution")}
	d.major, _ = strconv.Atoi(major)
	return d
}

// oldestReleases has the distributions whose own repositories offer containerd 1.6 and runc, with the first such release.
var oldestReleases = map[string]int{"debian": 12, "ubuntu": 22, "fedora": 38}

func (r *Report) canInstall() bool {
	oldest, known := oldestReleases[r.distribution.id]
	recent := r.distribution.major == 0 || r.distribution.major >= oldest
	return known && recent && (r.has("apt-get") || r.has("dnf"))
}

// offersRestic reports whether the distribution has restic 0.14.
func (r *Report) offersRestic() bool {
	oldUbuntu := r.distribution.id == "ubuntu" && r.distribution.major < 24
	return r.canInstall() && !oldUbuntu
}

func (r *Report) has(program string) bool { return slices.Contains(r.programs, program) }

func (r *Report) packageProblems(m machines.Machine) []machines.Problem {
	missing := r.missingPackages(m)
	if len(missing) == 0 || r.canInstall() {
		return nil
	}
	return problem("Berth cannot install packages on "+r.distribution.name,
		"Its repositories may lack containerd 1.6 or runc. Use Debian 12, Ubuntu 24.04 or a later release, or install these packages yourself: "+strings.Join(missing, ", ")+".")
}

// missingPackages returns the packages to install. Optional ones come only with a new role, so that the plan for an
// adopted machine, or for a system that does not offer them, is empty.
func (r *Report) missingPackages(m machines.Machine) (list []string) {
	withOptional := len(r.newServices(m)) > 0 && r.canInstall()
	usesRPM := r.has("dnf") && !r.has("apt-get")
	needed := preflight.Programs(m.Roles.Node)
	if m.Guarded && m.Roles.Master && !m.Roles.Node {
		needed = append(needed, preflight.IPTables)
	}
	for _, p := range needed {
		installed := r.has(p.Name) && !slices.Contains(r.unconfigured, p.Deb)
		tooOld := p.Name == "restic" && !r.offersRestic()
		switch {
		case installed, tooOld, p.Optional && !withOptional:
		case usesRPM:
			list = append(list, p.RPM)
		default:
			list = append(list, p.Deb)
		}
	}
	return list
}

// installPackages reports a wait for the lock of apt, because the output of a step arrives only at its end.
func (h *Host) installPackages(ctx context.Context, m machines.Machine, packages []string) error {
	if len(packages) == 0 {
		return nil
	}
	usesSystemContainerd := len(flagValues(m.NodeFlags, "--containerd-socket")) > 0
	install := ssh.Command{Script: script("apt.sh", "packages.sh"), Args: append([]string{strconv.FormatBool(usesSystemContainerd)}, packages...)}
	done := make(chan error, 1)
	go func() { done <- h.change(ctx, "install "+strings.Join(packages, ", "), install) }()
	for tick := time.Tick(progressPeriod); ; {
		select {
		case err := <-done:
			return err
		case <-tick:
			if holder, _ := h.conn.Run(ctx, ssh.Command{Script: "cat /run/berth-apt-wait"}); len(holder) > 0 {
				h.Progress("waiting up to ten minutes for apt: " + ssh.Printable(strings.TrimSpace(string(holder))))
				tick = nil
			}
		}
	}
}
