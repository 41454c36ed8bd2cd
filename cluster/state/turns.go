package state

import (
	"slices"

	"github.com/berthdev/berth/cluster/object"
)

// A job of a release and one workload of its stack can take turns on a volume that allows one writer: the
// workload's pod is stopped for each run, and its replacement waits until the run has ended.

// TakesTurns reports whether a workload and a job may take turns on a volume. It does not check that they mount it.
func TakesTurns(x *object.PersistentVolume, workload object.Object, job *object.Job) bool {
	m := workload.Head()
	return !x.Spec.Shared && x.Spec.Of.IsZero() && job.Spec.ByApply() && m.Kind.Rolls() && m.Stack != "" && m.Stack == job.Stack
}

// Writes reports whether the pods of a workload write a volume that they name.
func Writes(workload object.Object, x *object.PersistentVolume) bool {
	t := object.TemplateOf(workload)
	return t != nil && workload.Head().Namespace == x.Namespace &&
		slices.ContainsFunc(t.Persistent(), func(m object.PodVolume) bool { return m.Volume == x.Name && !m.ReadOnly })
}

// YieldsTo reports whether a pod writes a volume on which its workload takes turns with a job.
func (v *Snapshot) YieldsTo(p *object.Pod, x *object.PersistentVolume, job *object.Job) bool {
	workload, ok := v.Get(v.WorkloadOf(p))
	if rev, applies := v.NewestRevision(job.Stack); ok && applies && workload.Head().Stack != job.Stack && !rev.Status.Phase.Final() &&
		slices.ContainsFunc(rev.Spec.Changes, func(c object.RevisionChange) bool { return c.Ref == workload.Ref() && c.Leaves != "" }) {
		workload = workload.Clone() // it follows the job to that stack in a later wave
		workload.Head().Stack = job.Stack
	}
	return ok && !p.Over() && p.Writes(x.Name) && TakesTurns(x, workload, job) && Writes(job, x)
}
