package volume

import (
	"fmt"
	"slices"

	"github.com/berthdev/berth/cluster/controller/internal/health"
	"github.com/berthdev/berth/cluster/controller/internal/reconcile"
	"github.com/berthdev/berth/cluster/internal/spare"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// Moves and backups stop the pods of volumes by the same rules, in two steps. They first record their intention in the
// volumes, which holds up rollouts and each other. They then check again, and stop the pods.

// Writers returns the pods that may be writing a volume, or are about to.
func Writers(v *state.Snapshot, x *object.PersistentVolume) (pods []*object.Pod) {
	for p := range v.PodsMounting(x.Ref()) {
		if p.Writes(x.Name) && !p.Over() {
			pods = append(pods, p)
		}
	}
	return pods
}

// AwaitedStop returns why the pods of some volumes should not be stopped now, or "". As in a rollout, all other
// members of their sets have to be ready, except those on lost nodes while there is no Outage.
func AwaitedStop(v *state.Snapshot, volumes []*object.PersistentVolume, pods []*object.Pod) string {
	var stacks []string
	for _, x := range volumes {
		stacks = append(stacks, x.Spec.Stack)
		for _, user := range v.VolumeUsers(x) { // in the middle of an update, it may have no pods
			stacks = append(stacks, user.Head().Stack)
		}
	}
	for _, p := range pods {
		stacks = append(stacks, p.Stack)
	}
	for _, stack := range stacks {
		// Its revert or its next wave may rely on the location of a volume, or replace the pods.
		if rev, ok := v.NewestRevision(stack); ok && !rev.Status.Phase.Final() {
			return fmt.Sprintf("waits until revision %d of the stack %s has ended", rev.Spec.Number, stack)
		}
	}
	for _, p := range pods {
		set, ok := state.Find[*object.StatefulSet](v, p.Owner)
		if !ok || !isReady(p) {
			continue
		}
		if name := v.Census(set, pods, nil).Expected; name != "" {
			return "waits until " + name + " is ready: the members of a set stop one at a time"
		}
	}
	return Outage(v, pods)
}

// Outage returns why some pods cannot be spared for the work on a volume, or "".
func Outage(v *state.Snapshot, pods []*object.Pod) string {
	switch m := v.Shortage(spare.Stop{Cause: spare.VolumeWork, Pods: pods}); {
	case m == nil:
		return ""
	case m.Majority:
		return fmt.Sprintf("waits until %s is back: the pause would leave no majority of %s ready", m.Missing, m.Workload.Address())
	default:
		return "waits until its pods can be spared: " + reconcile.BudgetOf(m).String()
	}
}

func isReady(p *object.Pod) bool { return health.Live(p) && p.Status.Ready }

// PausingNode returns the node that runs all of some pods and can pause them by itself, or "".
func PausingNode(v *state.Snapshot, pods []*object.Pod) (node string) {
	for _, p := range pods {
		if p.Spec.Node == "" {
			continue
		}
		n, ok := state.Find[*object.Node](v, object.Ref{Kind: object.KindNode, Name: p.Spec.Node})
		if !ok || !n.Status.PausesPods || n.Status.Condition != object.NodeReady || p.IsRun() || p.Owner.IsZero() || node != "" && node != n.Name {
			return ""
		}
		node = n.Name
	}
	return node
}

// stopForBackup stops the writers of the volume for the last pass of a backup, or lets its node pause them. If they
// can no longer be spared, it withdraws the task, and the backup waits again.
func (s *reconciler) stopForBackup(writers []*object.Pod) {
	t := *s.spec.Task
	live := slices.DeleteFunc(slices.Clone(writers), func(p *object.Pod) bool { return p.Spec.Stop || p.IsRun() || p.Owner.IsZero() })
	// The backup has asked about the same pods. With another answer, it would repeat its request without end.
	asked := slices.DeleteFunc(Writers(s.State, s.x), func(p *object.Pod) bool { return slices.Contains(live, p) })
	if short := s.Spare(spare.VolumeWork, append(asked, live...)...); short != nil {
		s.SetReason("the backup of %s waits: %s", s.x.Name, short.Outage())
		s.spec.Task = nil
		return
	}
	s.SetReason("%s is backed up", s.x.Name)
	why := "stopped for the backup of " + s.x.Ref().Address()
	if PausingNode(s.State, writers) == s.spec.Node && !s.State.HasSecondName(s.x) {
		t.Granted, t.Pause = true, true
		s.spec.Task = &t
	} else {
		s.StopPods(live, why, spare.VolumeWork)
	}
	for _, p := range live {
		s.RecordEvent(s.State.WorkloadOf(p), reconcile.LevelInfo, "backup_stop", "pod %s is %s, with a max_stop of %s", p.Name, why, t.Backup.Limit)
	}
}

// stopForTask stops the pods that disturb a snapshot or a restore. If they can no longer be spared, it withdraws the
// task, which would otherwise keep pods from starting and strike at a time that no user expects.
func (s *reconciler) stopForTask(users []*object.Pod) {
	t := s.spec.Task
	pods := slices.DeleteFunc(users, func(p *object.Pod) bool {
		runsToEnd := p.Owner.IsZero() || p.Owner.Kind == object.KindJob                        // nothing would start it again, or its work would be lost
		needsRestore := t.Do == object.VolumeRestore && p.Status.Reason == object.ReasonVolume // it would never end
		return runsToEnd && !needsRestore
	})
	s.SetReason("%s: %s", s.x.Name, t.Do)
	why := fmt.Sprintf("a task of %s needs it stopped: %s", s.x.Ref().Address(), t.Do)
	if short := s.StopPods(pods, why, spare.CauseOf(t)); short != nil {
		s.spec.Task = nil
		s.RecordEvent(s.x.Ref(), reconcile.LevelWarning, "disruption_blocked", "its %s is cancelled: %s", t.Do, short.Outage())
	}
}
