package object

import (
	"slices"
	"strings"
)

// ReasonScheduler is the reason of events about the answers of a scheduler of one's own.
const ReasonScheduler = "scheduler"

// SchedulerRef returns the workload whose program chooses the nodes of the template's pods; the zero
// value if the masters do.
func (t *PodTemplate) SchedulerRef() Ref {
	kind, rest, _ := strings.Cut(t.Scheduler, "/")
	namespace, name, ok := strings.Cut(rest, "/")
	if !ok || !IsName(namespace) || !IsName(name) || !slices.Contains(Workloads(), Kind(kind)) {
		return Ref{}
	}
	return Ref{Kind: Kind(kind), Namespace: namespace, Name: name}
}

func (t *PodTemplate) checkScheduler(c *checker, at *step) {
	if t.Scheduler != "" && t.SchedulerRef().IsZero() {
		c.fail(at.to("scheduler"), "Invalid name", "%q is not KIND/NAMESPACE/NAME of a workload, such as deployment/tools/cheapest.", t.Scheduler)
	}
}

// Requests are what the pods bound to a node request.
type Requests struct {
	CPU    CPU   `json:"cpu"`
	Memory Bytes `json:"memory"`
	Pods   int   `json:"pods"`
}

// ForScheduler returns what a scheduler of one's own gets to know of a node: what it is chosen by.
func (o *Node) ForScheduler(requested Requests) *Node {
	s := &o.Status
	return &Node{
		Meta:   Meta{Kind: KindNode, Name: o.Name, Labels: o.Labels},
		Spec:   NodeSpec{Taints: o.Spec.Taints},
		Status: NodeStatus{Condition: s.Condition, CPU: s.CPU, Memory: s.Memory, Pods: s.Pods, Attributes: s.Attributes, Images: s.Images, Requested: &requested},
	}
}
