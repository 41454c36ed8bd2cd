package dashboard

import (
	"fmt"

	"github.com/berthdev/berth/cluster/monitor"
	"github.com/berthdev/berth/cluster/object"
)

// nodeDisk adds the problem of a node whose disk is almost full.
func (x *cardSet) nodeDisk(n *object.Node) {
	if u := x.used[n.Name]; u != nil && u.Disk != nil {
		x.fullDisk(n.Ref().String(), "node "+n.Name, *u.Disk, "When it is full, the node evicts pods and accepts no new ones.", x.command("top pods -A"))
	}
}

// masterStorage adds the problems of a master's disk and of the snapshots on it.
func (x *cardSet) masterStorage(m object.Master) {
	card, s, look := "master/"+m.Name, m.Storage, x.command("master list")
	x.fullDisk(card, "master "+m.Name, s.Disk, "When the disks of a majority of the masters are full, nothing can be changed.", look)
	t := problem{Health: healthFailing, Rank: rankFailing, Look: look}
	switch {
	case s.Failure != "":
		t.Title, t.Why = "Master "+m.Name+" cannot save snapshots", s.Failure
	case m.Alive && monitor.SnapshotOverdue(s, x.Now):
		t.Title, t.Why = "The snapshot of master "+m.Name+" is overdue", "Its newest snapshot is "+x.ago(s.Snapshot)+" old."
	default:
		return
	}
	x.problem(card+aspect+"snapshot", t)
}

// fullDisk adds a problem if the disk of a machine is almost full.
func (x *cardSet) fullDisk(card, machine string, disk object.DiskUsage, harm, look string) {
	used := disk.Capacity - disk.Free
	if !monitor.AlmostFull(used, disk.Capacity) {
		return
	}
	x.problem(card+aspect+"disk", problem{Health: healthFailing, Rank: rankFailing, Title: fmt.Sprintf("The disk of %s is %d %% full", machine, used*100/disk.Capacity),
		Why: fmt.Sprintf("%s of %s are free. %s", disk.Free.Human(), disk.Capacity.Human(), harm), Look: look, subject: machine, sort: "disks are nearly full"})
}
