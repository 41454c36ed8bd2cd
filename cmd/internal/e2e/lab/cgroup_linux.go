package lab

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

const cgroupRoot = "/sys/fs/cgroup"

// hierarchy is a mounted tree of control groups.
type hierarchy struct {
	point, fsType, options string
	parent                 string // the directory in which machines get their groups
}

// hierarchies returns the trees of a host, given the contents of /proc/self/mounts and /proc/self/cgroup.
//
// With cgroup v1, machines are below the test's own groups, whose limits then apply to them. With cgroup v2 alone, a
// group with processes cannot pass controllers on, so machines are at the top, like the pods of a node.
func hierarchies(mounts, memberships string) []hierarchy {
	var all []hierarchy
	for mount := range strings.Lines(mounts) {
		fields := strings.Fields(mount)
		h := hierarchy{point: fields[1], fsType: fields[2], options: "rw", parent: fields[1]}
		if h.point == cgroupRoot && h.fsType == "cgroup2" {
			return []hierarchy{h}
		}
		if filepath.Dir(h.point) != cgroupRoot {
			continue
		}
		for membership := range strings.Lines(memberships) {
			parts := strings.SplitN(strings.TrimSpace(membership), ":", 3)
			controllers, own := parts[1], parts[2]
			first, _, _ := strings.Cut(controllers, ",")
			matchesV1 := h.fsType == "cgroup" && slices.Contains(strings.Split(fields[3], ","), first)
			matchesV2 := h.fsType == "cgroup2" && controllers == ""
			if matchesV1 {
				h.options = controllers
			}
			if matchesV1 || matchesV2 {
				h.parent = filepath.Join(h.point, own)
				all = append(all, h)
			}
		}
	}
	return all
}

// createGroups gives the machine a control group in each hierarchy, and lists them for machine.sh.
func (m *Machine) createGroups() {
	l := m.lab
	list, err := os.Create(m.path("groups"))
	l.check(err)
	defer list.Close()
	for _, h := range hierarchies(l.read("/proc/self/mounts"), l.read("/proc/self/cgroup")) {
		group := filepath.Join(h.parent, l.name+"-"+m.Name)
		_, err := fmt.Fprintln(list, group, h.point, h.fsType, h.options)
		l.check(err)
		l.check(os.Mkdir(group, 0o755))
		if h.point == cgroupRoot {
			l.check(os.WriteFile(filepath.Join(h.parent, "cgroup.subtree_control"), []byte("+cpu +memory +pids"), 0))
		}
		if strings.Contains(h.options, "cpuset") { // it starts without CPUs, and would accept no process
			for _, file := range []string{"cpuset.cpus", "cpuset.mems"} {
				l.check(os.WriteFile(filepath.Join(group, file), []byte(l.read(filepath.Join(h.parent, file))), 0))
			}
		}
	}
}

func (l *Lab) read(file string) string {
	l.t.Helper()
	content, err := os.ReadFile(file)
	l.check(err)
	return string(content)
}
