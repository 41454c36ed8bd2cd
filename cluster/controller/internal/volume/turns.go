package volume

import (
	"fmt"
	"slices"

	"github.com/berthdev/berth/cluster/internal/spare"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// makeWayForJob stops the pod that writes the volume while the pod of a job waits for its turn. See state.TakesTurns.
func (s *reconciler) makeWayForJob() {
	if s.spec.Shared || s.spec.Writer.Pod == "" {
		return
	}
	for waiting := range s.State.PodsMounting(s.x.Ref()) {
		job, ok := state.Find[*object.Job](s.State, waiting.Owner)
		if !ok || waiting.Spec.Node != "" || waiting.Spec.Stop || !waiting.Writes(s.x.Name) {
			continue
		}
		for p := range s.State.PodsMounting(s.x.Ref()) {
			if p.Spec.Node != "" && !p.Spec.Stop && s.State.YieldsTo(p, s.x, job) && !s.HasChange(p.Ref()) {
				s.SetReason("%s needs %s", job.Ref().Address(), s.x.Name)
				s.StopPod(p, fmt.Sprintf("%s needs %s", job.Ref().Address(), s.x.Ref().Address()), spare.AcceptedOutage)
			}
		}
	}
}

// YieldingWorkloads returns the workloads whose pods a run of a job stops.
func YieldingWorkloads(v *state.Snapshot, job *object.Job) (out []object.Ref) {
	for _, m := range job.Spec.Pod.Persistent() {
		x, ok := state.Find[*object.PersistentVolume](v, m.Ref(job.Namespace))
		if !ok || m.ReadOnly {
			continue
		}
		for p := range v.PodsMounting(x.Ref()) {
			beside := *job
			beside.Stack = p.Stack // a plan is refused unless it brings both into one stack
			if v.YieldsTo(p, x, &beside) && !slices.Contains(out, v.WorkloadOf(p)) {
				out = append(out, v.WorkloadOf(p))
			}
		}
	}
	return out
}
