package host

import (
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/berthdev/berth/cmd/internal/daemon/preflight"
	"github.com/berthdev/berth/cmd/internal/machines"
	"github.com/berthdev/berth/cmd/internal/machines/ssh"
)

// problem returns a list of one problem. Its texts may quote the machine's output.
func problem(summary, remedy string) []machines.Problem {
	return []machines.Problem{{Summary: ssh.Printable(summary), Remedy: ssh.Printable(remedy)}}
}

// problems returns why the machine cannot be used for the roles of m.
func (r *Report) problems(m machines.Machine) []machines.Problem {
	switch {
	case r.system != "Linux" || r.Arch == "":
		return problem(fmt.Sprintf("%s on %s is not supported", r.system, r.hardware), "Masters and nodes need Linux on amd64 or arm64.")
	case !r.systemd:
		return problem("systemd is not running", "Use a system with systemd, or run berth master run and berth node run under another supervisor.")
	}
	return slices.Concat(r.dataProblems(), r.identityProblems(), r.kernelProblems(m), r.diskProblems(m), r.packageProblems(m), r.portProblems(m))
}

// dataProblems keeps a machine whose data is out of reach from being taken for a blank one.
func (r *Report) dataProblems() []machines.Problem {
	for _, s := range []service{r.master, r.node} {
		for _, point := range r.unmounted {
			if contains(point, s.data) || contains(s.data, point) {
				return problem(point+" is not mounted, and may have the data of a cluster",
					"Mount it. If that disk is gone, remove it from /etc/fstab or delete its mount unit.")
			}
		}
		interrupted := s.leaving || s.creating()
		lostCertificate := (s.hasSettings || s.hasLog) && !s.joined() && !interrupted
		switch {
		case s.brokenLink:
			return problem(fmt.Sprintf("a symbolic link leads to the data directory %s, which does not exist", s.data), "Mount its disk, or remove the link.")
		case lostCertificate && s.hasLog:
			return problem(fmt.Sprintf("%s has the state of a master, but no certificate", s.data),
				"Start the master on the machine, which issues a new one: sudo systemctl restart berth-master")
		case lostCertificate:
			return problem(fmt.Sprintf("the %s is configured, but %s does not have its data", s.role, s.data),
				"Mount its disk. If the data is lost, run sudo berth cluster leave --local on the machine, and then plan with --replace.")
		}
	}
	return nil
}

// contains reports whether a path is a directory other than the root, or is below it.
func contains(dir, file string) bool {
	return strings.HasPrefix(file+"/", path.Clean(dir)+"/")
}

func (r *Report) identityProblems() []machines.Problem {
	const remedy = "A machine block describes one name in one cluster. Remove one of the two roles by hand, with berth cluster leave --roles."
	switch {
	case !r.master.joined() || !r.node.joined():
		return nil
	case r.master.cluster != r.node.cluster:
		return problem(fmt.Sprintf("its master belongs to cluster %s, but its node to cluster %s", r.master.cluster, r.node.cluster), remedy)
	case r.master.name != r.node.name:
		return problem(fmt.Sprintf("its master is named %s, but its node %s", r.master.name, r.node.name), remedy)
	}
	return nil
}

func (r *Report) kernelProblems(m machines.Machine) (list []machines.Problem) {
	if !m.Roles.Node || r.node.hasSettings {
		return nil
	}
	if result := preflight.CheckKernel(r.kernel); result.Status == preflight.Problem {
		list = problem(result.Detail, result.Fix)
	}
	if missing := without(preflight.Controllers, r.controllers); len(missing) > 0 {
		list = append(list, problem("the cgroup controllers "+strings.Join(missing, ", ")+" are missing",
			"Mount cgroup v2 at /sys/fs/cgroup, and remove cgroup_disable from the kernel's command line or add cgroup_enable=memory.")...)
	}
	return list
}

func (r *Report) diskProblems(m machines.Machine) []machines.Problem {
	for _, s := range r.newServices(m) {
		if s.free < preflight.LeastDisk && !s.brokenLink {
			return problem(fmt.Sprintf("only %s are free for %s, and the minimum is %s", s.free.Human(), s.data, preflight.LeastDisk.Human()),
				"Free some space, or extend the disk.")
		}
	}
	return nil
}

// without returns the elements of list that are not among others.
func without(list, others []string) []string {
	return slices.DeleteFunc(slices.Clone(list), func(s string) bool { return slices.Contains(others, s) })
}
