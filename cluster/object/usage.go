package object

import "time"

// Resource is an amount of processor time and memory.
type Resource struct {
	CPU    CPU   `json:"cpu"`
	Memory Bytes `json:"memory"`
}

// Add returns the sum of both.
func (r Resource) Add(x Resource) Resource { return Resource{r.CPU + x.CPU, r.Memory + x.Memory} }

// Limit returns the most that the pod's containers may use together; 0 of what one of them
// may use without limit.
func (t *PodTemplate) Limit() Resource {
	var sum Resource
	for i := range t.Containers {
		l := t.Containers[i].Resources.Limits
		sum = sum.Add(Resource{l.CPU, l.Memory})
	}
	for i := range t.Containers {
		l := t.Containers[i].Resources.Limits
		if l.CPU == 0 {
			sum.CPU = 0
		}
		if l.Memory == 0 {
			sum.Memory = 0
		}
	}
	return sum
}

// PodUsage is what a pod uses, beside what it requests. Nodes fill in only what they
// measure; the masters add the rest.
type PodUsage struct {
	Namespace string `json:"namespace"`
	Name      string `json:"name"`
	Created   uint64 `json:"created,omitempty"` // see Meta.Created
	Node      string `json:"node,omitempty"`
	// Used is what its containers use: processors on average over the last seconds, and
	// memory without the page cache that can be given back. Absent: it was not measured,
	// and Message says why.
	Used      *Resource `json:"used,omitempty"`
	Requested Resource  `json:"requested,omitzero"`
	Limit     Resource  `json:"limit,omitzero"` // 0: some container has none
	// Disk is what it has written to its containers and empty directories. Absent: it was not measured.
	Disk    *Bytes `json:"disk,omitzero" older:"omit"`
	Message string `json:"message,omitempty"`
}

// NodeUsage is what the pods of a node use, beside what they request and what the node
// has for them.
type NodeUsage struct {
	Node string    `json:"node"`
	Time time.Time `json:"time,omitzero"` // when the node measured
	Pods int       `json:"pods"`          // that hold their requests there
	// Used is the sum over its pods. Absent: it was not measured, and Message says why.
	Used      *Resource `json:"used,omitempty"`
	Requested Resource  `json:"requested,omitzero"`
	Capacity  Resource  `json:"capacity,omitzero"` // for pods
	// Machine is what everything on the machine uses, and MachineCapacity what it has.
	Machine         *Resource `json:"machine,omitempty"`
	MachineCapacity *Resource `json:"machine_capacity,omitempty"`
	// Disk is the file system of the node's data directory.
	Disk    *DiskUsage `json:"disk,omitzero" older:"omit"`
	Message string     `json:"message,omitempty"`
	// Contents is measured less often than Disk.
	Contents *DiskContents `json:"disk_contents,omitzero" older:"omit"`
	// RebootNeeded is since when the machine's system updates have asked for a reboot.
	RebootNeeded time.Time `json:"reboot_needed_since,omitzero" older:"omit"`
}

// DiskContents is the space that a node's own data takes on the file system of its data directory.
type DiskContents struct {
	Images  Bytes `json:"images"` // with what containers have written to them
	Volumes Bytes `json:"volumes"`
	Logs    Bytes `json:"logs"`
}

// DiskUsage is the size of a file system and what is free in it. Some have no limit for inodes.
type DiskUsage struct {
	Capacity   Bytes `json:"capacity"`
	Free       Bytes `json:"free"`
	Inodes     int64 `json:"inodes,omitempty"`
	FreeInodes int64 `json:"free_inodes,omitempty"`
}

// InodePercent returns the share of the inodes that is used, or 0 if they have no limit.
func (d DiskUsage) InodePercent() int {
	if d.Inodes <= 0 {
		return 0
	}
	return int(float64(d.Inodes-d.FreeInodes) * 100 / float64(d.Inodes))
}

// MeasuredUsage is what one node has measured last. The node agent answers GET /v1/usage
// with it.
type MeasuredUsage struct {
	NodeUsage
	Measured []PodUsage `json:"measured,omitempty"`
}

// Usage answers GET /v1/usage: nodes by name, pods by namespace and name.
type Usage struct {
	Nodes []NodeUsage `json:"nodes"`
	Pods  []PodUsage  `json:"pods,omitempty"`
}
