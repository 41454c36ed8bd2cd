package view

import (
	"fmt"
	"io"
	"slices"
	"strconv"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/view/display"
)

// PodUsage prints the usage, requests and limits of pods; with all also their namespaces.
func PodUsage(w io.Writer, list []object.PodUsage, all bool, o display.Options) error {
	rows := [][]string{{"NAMESPACE", "NAME", "NODE", "CPU", "REQUESTED", "LIMIT", "MEMORY", "REQUESTED", "LIMIT", "DISK", "MESSAGE"}}
	for i := range list {
		p := &list[i]
		disk := ""
		if p.Disk != nil {
			disk = p.Disk.Human()
		}
		rows = append(rows, slices.Concat([]string{p.Namespace, p.Name, p.Node}, amounts(p.Used, &p.Requested, &p.Limit), []string{disk, p.Message}))
	}
	if !all {
		for i := range rows {
			rows[i] = rows[i][1:]
		}
	}
	return usageRows(w, rows, o)
}

// NodeUsage prints the usage and requests of the pods on each node with its capacity; wide tables
// also have the usage of the whole machine.
func NodeUsage(w io.Writer, list []object.NodeUsage, o display.Options) error {
	rows := [][]string{{"NAME", "PODS", "CPU", "REQUESTED", "CAPACITY", "MEMORY", "REQUESTED", "CAPACITY"}}
	if o.Wide {
		rows[0] = append(rows[0], "MACHINE CPU", "MACHINE MEMORY")
	}
	rows[0] = append(rows[0], "DISK", "MESSAGE")
	for i := range list {
		n := &list[i]
		row := slices.Concat([]string{n.Node, strconv.Itoa(n.Pods)}, amounts(n.Used, &n.Requested, &n.Capacity))
		if o.Wide {
			cpu, memory := "", ""
			if n.Machine != nil && n.MachineCapacity != nil {
				cpu = fmt.Sprintf("%s of %s", millis(n.Machine.CPU), n.MachineCapacity.CPU)
				memory = fmt.Sprintf("%s of %s", n.Machine.Memory.Human(), n.MachineCapacity.Memory.Human())
			}
			row = append(row, cpu, memory)
		}
		disk := ""
		if d := n.Disk; d != nil {
			disk = fmt.Sprintf("%s of %s", (d.Capacity - d.Free).Human(), d.Capacity.Human())
		}
		rows = append(rows, append(row, disk, n.Message))
	}
	if err := usageRows(w, rows, o); err != nil {
		return err
	}
	return diskContents(w, list, o)
}

// diskContents prints a second table with what fills the disks, if any node reports that.
func diskContents(w io.Writer, list []object.NodeUsage, o display.Options) error {
	rows := [][]string{{"DISK OF", "IMAGES", "VOLUMES", "LOGS", "OTHER", "FREE", "INODES"}}
	for _, n := range list {
		if n.Disk == nil || n.Contents == nil {
			continue
		}
		disk, c := n.Disk, n.Contents
		other := max(0, disk.Capacity-disk.Free-c.Images-c.Volumes-c.Logs)
		rows = append(rows, []string{n.Node, c.Images.Human(), c.Volumes.Human(), c.Logs.Human(), other.Human(), disk.Free.Human(), fmt.Sprint(disk.InodePercent(), "%")})
	}
	if len(rows) == 1 {
		return nil
	}
	fmt.Fprintln(w)
	return display.Rows(w, rows, o)
}

// usageRows prints a table, without its last two columns if they are empty.
func usageRows(w io.Writer, rows [][]string, o display.Options) error {
	for _, at := range []int{len(rows[0]) - 1, len(rows[0]) - 2} {
		if !slices.ContainsFunc(rows[1:], func(r []string) bool { return r[at] != "" }) {
			for i := range rows {
				rows[i] = slices.Delete(rows[i], at, at+1)
			}
		}
	}
	for _, r := range rows {
		for i := range r {
			if r[i] == "" {
				r[i] = "-"
			}
		}
	}
	return display.Rows(w, rows, o)
}

// amounts returns the cells for usage, requests, and limits or capacity: of processors, then of
// memory. Unknown values are empty.
func amounts(used, requested, most *object.Resource) []string {
	out := make([]string, 6)
	if used != nil {
		out[0], out[3] = millis(used.CPU), used.Memory.Human()
	}
	for i, r := range []*object.Resource{requested, most} {
		if r.CPU > 0 {
			out[1+i] = r.CPU.String()
		}
		if r.Memory > 0 {
			out[4+i] = r.Memory.Human()
		}
	}
	return out
}

// millis formats an amount of processors in thousandths, so that a column has one unit.
func millis(c object.CPU) string { return strconv.FormatInt(int64(c), 10) + "m" }
