package backup

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/berthdev/berth/cluster/controller/internal/volume"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

const (
	// longestWait is how long a volume's turn waits for a job that writes it, or for other work on its data.
	longestWait = time.Hour
	// healthWait is how long it waits for a better moment to stop the writer. A workload that stays
	// unhealthy needs its backup most, so only a majority or a budget prevents the stop after that time.
	healthWait = 5 * time.Minute
)

// obstacle is why a volume is not saved now.
type obstacle struct {
	why      string        // empty if nothing is in the way
	patience time.Duration // how long its turn waits for that to end
	passable bool          // it is saved anyway afterwards
}

// unreachable returns why the node of a volume cannot save it, or "".
func (r *reconciler) unreachable(x *object.PersistentVolume) string {
	n, ok := state.Find[*object.Node](r.State, object.Ref{Kind: object.KindNode, Name: x.Spec.Node})
	switch {
	case !ok || n.Status.Condition == object.NodeLost:
		return "its node " + x.Spec.Node + " is unreachable"
	case n.Format() < object.KindBackup.Since():
		return "its node " + n.Name + " runs an older release of Berth; upgrade it"
	}
	return ""
}

// obstacleOf returns what keeps a volume from being saved consistently now, or its writer from being stopped.
func (r *reconciler) obstacleOf(x *object.PersistentVolume) obstacle {
	if x.Moving() && x.Spec.Move.Message != "" { // that may take days
		return obstacle{why: "its move " + x.Spec.Move.Message, patience: healthWait}
	}
	if x.Busy() {
		return obstacle{why: "its node is doing other work on its data", patience: longestWait}
	}
	if r.isHeldByOtherRun(x) {
		return obstacle{why: "another backup is saving it", patience: longestWait}
	}
	if r.State.HasSecondName(x) {
		o := obstacle{why: "a rollout that gives its data another name has not ended", patience: longestWait}
		if rev, ok := r.State.NewestRevision(x.Spec.Stack); ok && (rev.Status.Phase == object.RevisionPaused || rev.Status.Phase.Final()) {
			o.patience = healthWait // it waits for a person
		}
		return o
	}
	if declared := r.declaredMethod(x); declared != nil {
		return r.obstacleToDeclared(x, declared)
	}
	if r.hasOnlyRuns(x) {
		return r.obstacleOfRuns(x)
	}
	if x.Status.Data.Live {
		return obstacle{}
	}
	writers := volume.Writers(r.State, x)
	for _, p := range writers {
		if o := r.obstacleToStop(x, p); o.why != "" {
			return o
		}
	}
	if why := r.budgetForbidsStop(x); why != "" {
		return obstacle{why: why}
	}
	if why := volume.Outage(r.State, writers); why != "" {
		return obstacle{why: "its writer must keep running " + strings.TrimPrefix(why, "waits "), patience: healthWait}
	}
	if why := volume.AwaitedStop(r.State, []*object.PersistentVolume{x}, writers); why != "" {
		return obstacle{why: "its writer must keep running " + strings.TrimPrefix(why, "waits "), patience: healthWait, passable: true}
	}
	for _, p := range writers {
		if w, ok := state.Find[object.Workload](r.State, r.State.WorkloadOf(p)); ok && (!p.Status.Ready || w.PerNode() && lacksPods(w)) {
			return obstacle{why: w.Ref().Address() + " is not healthy", patience: healthWait, passable: true}
		}
	}
	return obstacle{}
}

// isHeldByOtherRun reports whether the run of another backup still needs the result of a volume's task. For example, that
// run has made its first pass, and waits for a good moment to stop the writer. A new task would make it repeat the pass
// and the wait, so two runs could displace each other without end.
func (r *reconciler) isHeldByOtherRun(x *object.PersistentVolume) bool {
	t := x.Spec.Task
	if t == nil || t.Backup == nil || t.Backup.Backup == r.backup.Ref() {
		return false
	}
	other, ok := state.Find[*object.Backup](r.State, t.Backup.Backup)
	return ok && other.Status.Run.Active() && other.Status.Run.Task == t.ID
}

// hasOnlyRuns reports whether no pod writes a volume, apart from those of jobs.
func (r *reconciler) hasOnlyRuns(x *object.PersistentVolume) bool {
	return !slices.ContainsFunc(volume.Writers(r.State, x), func(p *object.Pod) bool { return p.Owner.Kind != object.KindJob })
}

// obstacleOfRuns returns why what jobs have written to a volume may be incomplete.
func (r *reconciler) obstacleOfRuns(x *object.PersistentVolume) obstacle {
	for job := range state.All[*object.Job](r.State, object.KindJob, state.InNamespace(x.Namespace)) {
		switch phase := job.Status.Phase; {
		case !object.WritesVolume(job, x):
		case phase == object.JobRunning:
			return obstacle{why: job.Ref().Address() + " is still writing it", patience: longestWait}
		case !job.Spec.ByApply() && (phase == object.JobFailed || phase == object.JobStopped):
			return obstacle{why: fmt.Sprintf("the last run of %s did not succeed, so its files may be incomplete; run it again: berth job run -n %s %s", job.Ref().Address(), job.Namespace, job.Name)}
		}
	}
	return obstacle{}
}

// obstacleToStop returns why a writer of a volume cannot be stopped and started again.
func (r *reconciler) obstacleToStop(x *object.PersistentVolume, p *object.Pod) obstacle {
	switch {
	case p.Owner.Kind == object.KindJob:
		return obstacle{why: p.Owner.Address() + " is still writing it", patience: longestWait}
	case p.Owner.IsZero():
		return obstacle{why: "pod " + p.Name + " writes it and cannot be stopped, because no workload would start it again"}
	case p.Holds():
		return obstacle{why: fmt.Sprintf("pod %s may still write it on %s, which is unreachable", p.Name, p.Spec.Node)}
	}
	n, ok := state.Find[*object.Node](r.State, object.Ref{Kind: object.KindNode, Name: x.OnDisk()})
	if t := r.State.Template(p); ok && t != nil && p.Spec.Node != "" && !t.NodeFilter(p.Owner.Kind)(n) {
		return obstacle{why: fmt.Sprintf("pod %s could not start again after a stop, because a taint or a constraint excludes %s", p.Name, n.Name)}
	}
	if ok && p.Spec.Node != "" && n.Status.Condition != object.NodeReady {
		return obstacle{why: fmt.Sprintf("pod %s could not start again after a stop, because %s is not ready", p.Name, n.Name), patience: healthWait}
	}
	return obstacle{}
}

// lacksPods reports whether a workload has fewer ready pods than it wants, as it does while the pod of the
// previous volume starts again. Its rollout is healthy then.
func lacksPods(w object.Workload) bool {
	want, have := w.Pods()
	return have.Ready < want
}
