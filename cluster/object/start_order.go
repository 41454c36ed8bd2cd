package object

// MaxStartOrder is the largest number of pods for which a plan has a start order.
const MaxStartOrder = 1000

// PlannedStart is one pod in the start order of a plan. A plan has such an order only if it depends on the order
// whether its pods fit. The scheduler then follows it, however fast each rollout is.
type PlannedStart struct {
	Pod      Ref      `json:"pod"`
	Workload Ref      `json:"workload"`
	At       Duration `json:"at"` // since the apply
	// Template distinguishes the versions of a pod that keeps its name.
	Template string `json:"template,omitempty"`
	// Node is empty if the pod never gets one in the forecast. Such a pod waits until all others have started.
	Node string `json:"node,omitempty"`
	// Queues is set if the pod waits for the earlier pods of its node.
	Queues bool `json:"queues,omitempty"`
	// Unplaceable is set if the pod fits nowhere for some time before. It is then reported as such, which may let others go on.
	Unplaceable bool `json:"unplaceable,omitempty"`
	// Preempts is set if the pod displaces others. It waits for all earlier pods.
	Preempts bool `json:"preempts,omitempty"`
}
