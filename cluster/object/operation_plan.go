package object

import "time"

// OperationPlanName is the name of the operation plan of a namespace.
const OperationPlanName = "recent"

// OperationPlanSpec has the nodes that the plans of recent operations, such as a drain or a restart,
// showed for the pods of a namespace. A revision stores those of its own plan.
type OperationPlanSpec struct {
	Nodes map[string]string `json:"nodes"` // by "NAMESPACE/POD"
	Until time.Time         `json:"until"` // when the nodes are no longer preferred
}

// OperationPlan records for the scheduler where operations planned pods. The masters write it with the
// operation, and delete it when it has expired.
type OperationPlan struct {
	Meta `json:"meta"`
	Spec OperationPlanSpec `json:"spec"`
}

// SpecPtr returns the specification.
func (o *OperationPlan) SpecPtr() any { return &o.Spec }

// StatusPtr returns nil, because an operation plan has no status.
func (o *OperationPlan) StatusPtr() any { return nil }

// Clone returns a shallow copy.
func (o *OperationPlan) Clone() Object { c := *o; return &c }

// OperationPlanOf returns the reference to the operation plan of a namespace.
func OperationPlanOf(namespace string) Ref {
	return Ref{Kind: KindOperationPlan, Namespace: namespace, Name: OperationPlanName}
}

// NodesAt returns the planned nodes, or nil if they have expired. It can be called on nil.
func (o *OperationPlan) NodesAt(now time.Time) map[string]string {
	if o == nil || !now.Before(o.Spec.Until) {
		return nil
	}
	return o.Spec.Nodes
}
