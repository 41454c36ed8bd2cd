package state

import (
	"iter"

	"github.com/berthdev/berth/cluster/object"
)

func oneOffMark(of object.Ref) object.Ref {
	return labelMark(object.KindJob, of.Namespace, string(of.Kind), of.Name)
}

// marksOfOneOff indexes a one-off job by its workload and its volumes. It is not among the Readers of config maps and
// secrets, because its only pod keeps the versions that it started with.
func marksOfOneOff(job *object.Job) []object.Ref {
	marks := []object.Ref{oneOffMark(job.Spec.OneOff.Workload)}
	for _, m := range job.Spec.Pod.Persistent() {
		marks = append(marks, oneOffMark(m.Ref(job.Namespace)))
	}
	return marks
}

// OneOffJobs yields the one-off jobs of a workload, or those that mount a volume, ordered by name.
func (v *Snapshot) OneOffJobs(of object.Ref) iter.Seq[*object.Job] {
	return func(yield func(*object.Job) bool) {
		for r := range v.links(v.idx.byMark, oneOffMark(of)) {
			if job, ok := Find[*object.Job](v, r); ok && !yield(job) {
				return
			}
		}
	}
}

// OneOffWorkload returns the workload of a one-off job or its pod. It returns false for other objects, and if the job
// or the workload has been deleted.
func (v *Snapshot) OneOffWorkload(o object.Object) (object.Object, bool) {
	if !object.IsOneOff(o) {
		return nil, false
	}
	job, ok := o.(*object.Job)
	if !ok {
		job, ok = Find[*object.Job](v, o.Head().Owner)
	}
	if !ok || job.Spec.OneOff == nil {
		return nil, false
	}
	return v.Get(job.Spec.OneOff.Workload)
}
