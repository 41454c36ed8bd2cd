package volume

import (
	"fmt"
	"slices"

	"github.com/berthdev/berth/cluster/controller/internal/health"
	"github.com/berthdev/berth/cluster/controller/internal/reconcile"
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
	for _, s := range surveySets(v, pods) {
		for _, name := range s.missing {
			if !slices.Contains(s.set.Status.Away, name) {
				return "waits until " + name + " is ready: the members of a set stop one at a time"
			}
		}
	}
	return Outage(v, pods)
}

// Outage returns why a disruption budget, or the majority of a set that lacks members, cannot spare some pods, or "".
func Outage(v *state.Snapshot, pods []*object.Pod) string {
	for _, s := range surveySets(v, pods) {
		if majority := s.set.Replicas()/2 + 1; len(s.missing) > 0 && s.staying < majority && s.staying+s.stopping >= majority {
			return fmt.Sprintf("waits until %s is back: the pause would leave no majority of %s ready", s.missing[0], s.set.Ref().Address())
		}
	}
	if b, ok := (state.Disruptions{}).Add(v, pods...); !ok {
		return "waits until more pods are ready: " + b.String()
	}
	return ""
}

// setSurvey is what the stop of some pods does to a stateful set.
type setSurvey struct {
	set               *object.StatefulSet
	stopping, staying int      // ready members
	missing           []string // the other members, except those among the pods
}

// surveySets returns the sets that have ready members among some pods.
func surveySets(v *state.Snapshot, pods []*object.Pod) (out []setSurvey) {
	for _, p := range pods {
		set, ok := state.Find[*object.StatefulSet](v, p.Owner)
		if !ok || !isReady(p) || slices.ContainsFunc(out, func(s setSurvey) bool { return s.set == set }) {
			continue
		}
		s, members := setSurvey{set: set}, v.PodSet(set.Ref())
		for i := range set.Replicas() {
			switch member := members.Member(i); { // it keeps its name while the set is being renamed
			case member == nil:
				s.missing = append(s.missing, object.MemberName(set.Name, i))
			case slices.Contains(pods, member):
				if isReady(member) {
					s.stopping++
				}
			case isReady(member) && !isAboutToStop(v, member):
				s.staying++
			default:
				s.missing = append(s.missing, member.Name)
			}
		}
		out = append(out, s)
	}
	return out
}

func isReady(p *object.Pod) bool { return health.Live(p) && p.Status.Ready }

// IsPausing reports whether a move or a backup is about to stop a pod, or a move waits for it to work on the copy.
func IsPausing(v *state.Snapshot, p *object.Pod) bool {
	return slices.ContainsFunc(p.Spec.Volumes, func(mount object.PodVolume) bool {
		x, ok := state.Find[*object.PersistentVolume](v, mount.Ref(p.Namespace))
		return ok && (x.Spec.Move.Halts() || x.Spec.Move.Switched() || x.StopsForBackup() && !mount.ReadOnly)
	})
}

// isAboutToStop reports whether a move, the task of a volume or the loss of its node ends a pod that may still be ready.
func isAboutToStop(v *state.Snapshot, p *object.Pod) bool {
	n, ok := state.Find[*object.Node](v, object.Ref{Kind: object.KindNode, Name: p.Spec.Node})
	return ok && n.Status.Condition == object.NodeLost || IsPausing(v, p) || slices.ContainsFunc(p.Spec.Volumes, func(mount object.PodVolume) bool {
		x, ok := state.Find[*object.PersistentVolume](v, mount.Ref(p.Namespace))
		return ok && x.Resting() && x.Spec.Task.Disturbs(&mount)
	})
}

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
	if why := Outage(s.State, append(asked, live...)); why != "" {
		s.SetReason("the backup of %s %s", s.x.Name, why)
		s.spec.Task = nil
		return
	}
	s.SetReason("%s is backed up", s.x.Name)
	why := "stopped for the backup of " + s.x.Ref().Address()
	if PausingNode(s.State, writers) == s.spec.Node && !s.State.HasSecondName(s.x) {
		t.Granted, t.Pause = true, true
		s.spec.Task = &t
	} else {
		s.Disrupt(why, live...) // Outage has asked the budgets
	}
	for _, p := range live {
		s.RecordEvent(s.State.WorkloadOf(p), reconcile.LevelInfo, "backup_stop", "pod %s is %s, with a max_stop of %s", p.Name, why, t.Backup.Limit)
	}
}
