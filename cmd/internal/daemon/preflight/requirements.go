package preflight

import (
	"fmt"
	"slices"

	"github.com/berthdev/berth/cluster/object"
)

// The default TCP ports of masters and nodes.
const (
	APIPort   = 7400
	RaftPort  = 7401
	AgentPort = 7410
)

// Free disk space. A node is not ready with less than the first, and a few images fill the second.
const (
	LeastDisk  object.Bytes = 256 << 20
	enoughDisk object.Bytes = 2 << 30
)

// Controllers are the cgroup controllers that a node needs.
var Controllers = []string{"cpu", "memory", "pids"}

// Program is a program that Berth runs, with its packages on Debian and on Fedora.
type Program struct {
	Name, Deb, RPM string
	Optional       bool // only one feature needs it
}

// IPTables is also needed by a master that guards its ports.
var IPTables = Program{Name: "iptables", Deb: "iptables", RPM: "iptables-nft"}

// programs are what a node runs, with their packages.
var programs = []Program{
	{Name: "containerd", Deb: "containerd", RPM: "containerd"},
	{Name: "runc", Deb: "runc", RPM: "runc"},
	IPTables,
	{Name: "ip", Deb: "iproute2", RPM: "iproute"},
	{Name: "mkfs.ext4", Deb: "e2fsprogs", RPM: "e2fsprogs"},
}

// featurePrograms are what only one feature runs. Their packages have their names.
var featurePrograms = []struct {
	name, feature string
	onlyNodes     bool
}{
	{"restic", "backups", false},
	{"rsync", "moves of volumes", true},
	{"catatonit", "pods with reap or share_pid", true},
}

// Programs returns the programs of a node, or of a machine that is only a master.
func Programs(node bool) (list []Program) {
	if node {
		list = slices.Clone(programs)
	}
	for _, p := range featurePrograms {
		if node || !p.onlyNodes {
			list = append(list, Program{Name: p.name, Deb: p.name, RPM: p.name, Optional: true})
		}
	}
	return list
}

// CheckKernel checks whether a release of Linux, as uname -r prints it, can run a node.
func CheckKernel(release string) Result {
	var major, minor int
	_, err := fmt.Sscanf(release, "%d.%d", &major, &minor)
	before := func(x, y int) bool { return err == nil && slices.Compare([]int{major, minor}, []int{x, y}) < 0 }
	switch {
	case before(5, 3):
		return Result{"kernel", Problem, "Linux " + release + " is too old", "Install Linux 5.12 or newer; 5.3 is the minimum."}
	case before(5, 12):
		return Result{"kernel", Warning, "Linux " + release + " has no recursive read-only mounts, and enforces the sizes of volumes only from 5.8 on", "Install Linux 5.12 or newer."}
	}
	return Result{Check: "kernel", Status: OK, Detail: "Linux " + release}
}
