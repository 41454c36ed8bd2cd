package object

// LabelOneOff marks the pod of a one-off job. Its value is the name of the job.
const LabelOneOff = "berth/one-off"

// ReasonAwaitsCommand is the reason of a container that is ready to start, and waits for a client to send its command.
const ReasonAwaitsCommand = "awaits_command"

// OneOff describes a job that runs one command with the pod template of another workload, as berth run does. Only the
// masters create such a job. It belongs to no stack, and the rights for the workload apply to it.
type OneOff struct {
	Workload  Ref    `json:"workload"`
	Container string `json:"container,omitempty"` // that runs the command; default: the first that is not a sidecar
	Program   string `json:"program"`             // without its arguments, which may be secret
	// WithEntrypoint passes the command to the entrypoint of the image, which it replaces by default.
	WithEntrypoint bool `json:"with_entrypoint,omitempty"`
	// LeftOut names the volumes and containers of the workload that the pod lacks, each with the reason. The masters set it.
	LeftOut []string `json:"left_out,omitempty"`
}

// IsOneOff reports whether an object is a one-off job or its pod. The pod has the labels of its workload, but only
// network policies select it by them.
func IsOneOff(o Object) bool {
	switch o := o.(type) {
	case *Job:
		return o.Spec.OneOff != nil
	case *Pod:
		return o.Owner.Kind == KindJob && o.Labels[LabelOneOff] == o.Owner.Name
	}
	return false
}
