package problem

import (
	"fmt"

	"github.com/berthdev/berth/cluster/monitor"
	"github.com/berthdev/berth/cluster/object"
)

// nodeDisk adds the problem of a node whose disk is almost full.
func (x *finder) nodeDisk(u *object.NodeUsage) {
	if u.Disk != nil {
		x.fullDisk("node/"+u.Node, "node "+u.Node, *u.Disk, "When it is full, the node evicts pods and accepts no new ones.", x.command("top nodes"))
	}
}

// masterStorage adds the problems of a master's disk and of the snapshots on it.
func (x *finder) masterStorage(m object.Master) {
	key, s, look := "master/"+m.Name, m.Storage, x.command("master list")
	x.fullDisk(key, "master "+m.Name, s.Disk, "When the disks of a majority of the masters are full, nothing can be changed.", look)
	t := Problem{Health: Failing, Rank: rankFailing, Look: look}
	switch {
	case s.Failure != "":
		t.Title, t.Why = "Master "+m.Name+" cannot save snapshots", s.Failure
	case m.Alive && monitor.SnapshotOverdue(s, x.Now):
		t.Title, t.Why = "The snapshot of master "+m.Name+" is overdue", "Its newest snapshot is "+x.Ago(s.Snapshot)+" old."
	default:
		return
	}
	x.add(key+aspect+"snapshot", t)
}

// fullDisk adds a problem if the disk of a machine is almost full.
func (x *finder) fullDisk(key, machine string, disk object.DiskUsage, harm, look string) {
	used := disk.Capacity - disk.Free
	t := Problem{Health: Failing, Rank: rankFailing, Look: look, subject: machine, sort: "disks are nearly full"}
	switch {
	case monitor.AlmostFull(used, disk.Capacity):
		t.Title = fmt.Sprintf("The disk of %s is %d %% full", machine, used*100/disk.Capacity)
		t.Why = fmt.Sprintf("%s of %s are free. %s", disk.Free.Human(), disk.Capacity.Human(), harm)
	case disk.InodePercent() >= monitor.FullPercent:
		t.Title = fmt.Sprintf("The disk of %s uses %d %% of its inodes", machine, disk.InodePercent())
		t.Why = fmt.Sprintf("It has room for %d more files. %s", disk.FreeInodes, harm)
	default:
		return
	}
	x.add(key+aspect+"disk", t)
}
