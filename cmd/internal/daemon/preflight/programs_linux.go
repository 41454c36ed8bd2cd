package preflight

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"strings"

	"github.com/berthdev/berth/node/runtime"
	"github.com/berthdev/berth/node/runtime/container"
)

const shim = "containerd-shim-runc-v2"

// installHint returns the fix that installs packages, by their names on Debian and on Fedora.
func installHint(debs, rpms []string) string {
	switch {
	case find("apt-get") != "":
		return "Install with: sudo apt-get update && sudo apt-get install " + strings.Join(debs, " ")
	case find("dnf") != "":
		return "Install with: sudo dnf install " + strings.Join(rpms, " ")
	}
	return "Use your package manager to install " + strings.Join(debs, " ")
}

// checkFeaturePrograms only warns of missing programs, because a cluster works without those features.
func checkFeaturePrograms(node bool) (r Report) {
	for _, p := range featurePrograms {
		switch packages := []string{p.name}; {
		case p.onlyNodes && !node:
		case find(p.name) == "":
			r = append(r, Result{"programs", Warning, p.name + " is not installed, so " + p.feature + " will fail on this machine", installHint(packages, packages)})
		default:
			r = append(r, Result{Check: "programs", Status: OK, Detail: p.name + ", for " + p.feature})
		}
	}
	return r
}

// find returns the path of a program as root would find it, or "".
func find(name string) string {
	candidates := []string{name}
	if os.Geteuid() != 0 {
		candidates = append(candidates, "/usr/sbin/"+name, "/sbin/"+name)
	}
	for _, c := range candidates {
		if path, err := exec.LookPath(c); err == nil {
			return path
		}
	}
	return ""
}

func checkPrograms(ctx context.Context, ociRuntime string, privileged bool) (r Report) {
	var found, missing, debs, rpms []string
	for _, p := range programs {
		isChosen := p.Name == "runc" && ociRuntime != ""
		if isChosen {
			p.Name = ociRuntime
		}
		switch {
		case find(p.Name) != "":
			found = append(found, p.Name)
		case isChosen:
			r = append(r, Result{"programs", Problem, "not found: " + p.Name + ", which the node's --runtime names", "Install it, or change that flag."})
		default:
			missing, debs, rpms = append(missing, p.Name), append(debs, p.Deb), append(rpms, p.RPM)
		}
	}
	if len(missing) > 0 {
		r = append(r, Result{"programs", Problem, "not found: " + strings.Join(missing, ", "), installHint(debs, rpms)})
	}
	if path := find("containerd"); path != "" {
		if find(shim) == "" {
			r = append(r, Result{"programs", Problem, "not found: " + shim, "Reinstall the package of containerd, which contains it."})
		}
		if old := new(container.UnavailableError); errors.As(runtime.CheckContainerd(ctx, path), &old) {
			r = append(r, Result{"programs", Problem, old.Message, "Install a newer release of containerd."})
		}
	}
	if path := find("iptables"); path != "" && privileged {
		if result := checkIPTables(ctx, path); result.Status != OK {
			r = append(r, result)
		}
	}
	if len(r) == 0 {
		r = append(r, Result{Check: "programs", Status: OK, Detail: strings.Join(found, ", ")})
	}
	return r
}
