package review

import (
	"slices"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// warnOfStoppedCommands names the running one-off jobs from which a plan takes their workload or a volume.
func (rv *reviewer) warnOfStoppedCommands(v *state.Snapshot, p *object.Plan) {
	for i := range p.Changes {
		x := &p.Changes[i]
		for job := range v.OneOffJobs(x.Ref) {
			ends := x.After.IsZero() || x.Replaces() || stopsSharing(x, job)
			if ends && job.Status.Phase == object.JobRunning {
				rv.warn(x.Ref, "", "A one-off command will be stopped", "job/%s still runs %q, and cannot continue after this change.", job.Name, job.Spec.OneOff.Program)
			}
		}
	}
}

// stopsSharing reports whether a change limits a volume that a job writes to one writer.
func stopsSharing(x *object.PlannedChange, job *object.Job) bool {
	volume, ok := x.After.Object.(*object.PersistentVolume)
	writes := func(m object.PodVolume) bool { return m.Volume == x.Ref.Name && !m.ReadOnly }
	return ok && !volume.Spec.Shared && slices.ContainsFunc(job.Spec.Pod.Persistent(), writes)
}
