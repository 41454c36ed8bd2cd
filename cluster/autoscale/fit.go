package autoscale

import (
	"slices"
	"sort"

	"github.com/berthdev/berth/cluster/controller"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/scheduler"
	"github.com/berthdev/berth/cluster/state"
)

// Fit returns the highest number of pods up to wanted for which the nodes and the quota of a workload have room, and
// why there is none for more. It leaves room for the extra pods of a rollout in progress.
func Fit(s *scheduler.Scheduler, quotas controller.Quotas, v *state.Snapshot, w object.Workload, wanted int) (fit int, why string) {
	live, bound, kept, released := 0, 0, 0, isBeingReleased(v, w)
	for p := range v.PodsFor(w.Ref()) {
		if !p.Spec.Stop && !p.Terminal() && !p.ForCheck() {
			if live++; p.Spec.Node != "" {
				bound++
			}
			if isKept(w, p) && !released { // otherwise peak counts it
				kept++
			}
		}
	}
	total := peak(v, w, wanted) + kept
	if room, short := quotas.Room(w, total-live); short != "" {
		total, why = live+room, short
	}
	if room, short := s.Room(v, nextPod(v, w), w.Template(), total-bound); short != "" {
		total, why = bound+room, short
	}
	fit = sort.Search(wanted, func(n int) bool { return peak(v, w, n+1)+kept > total })
	if storageShortage(v, w, fit) != "" {
		fit = sort.Search(fit, func(n int) bool { return storageShortage(v, w, n+1) != "" })
		why = "more volumes would exceed the storage quota of namespace " + w.Head().Namespace
	}
	return fit, why
}

// isKept reports whether a pod is of the version that a complete blue-green update keeps for a rollback.
func isKept(w object.Workload, p *object.Pod) bool {
	r, _ := w.Rollout()
	return r.Update.Strategy == "blue_green" && r.Status.Proven == r.Status.Set && p.Owner.Name != r.Status.Set
}

// peak returns how many pods a workload that wants a number of them may have at once until its rollout has ended, and
// until its release can no longer be reverted.
func peak(v *state.Snapshot, w object.Workload, want int) int {
	r, _ := w.Rollout()
	settled := r.Status.Phase == object.RolloutStable || r.Status.Proven == r.Status.Set
	if _, stopsFirst := object.StopsFirst(w); stopsFirst || r.Status.Proven == "" {
		return want
	}
	switch {
	case settled && !isBeingReleased(v, w):
		return want
	case r.Update.Strategy == "blue_green":
		return 2 * want
	}
	return want + r.Update.Surge.Of(want, true)
}

// nextPod returns a pod like the next one of a workload, without the volumes that would be created for it.
func nextPod(v *state.Snapshot, w object.Workload) *object.Pod {
	t, head := w.Template(), w.Head()
	p := &object.Pod{Meta: object.Meta{Kind: object.KindPod, Namespace: head.Namespace, Name: head.Name, Labels: t.Labels, Owner: w.Ref()}}
	if r, _ := w.Rollout(); w.Owns() != object.KindPod {
		p.Owner = object.Ref{Kind: w.Owns(), Namespace: head.Namespace, Name: r.Status.Set}
	}
	p.Spec.CPU, p.Spec.Memory = t.Asks()
	p.Spec.Volumes = slices.DeleteFunc(t.Persistent(), func(m object.PodVolume) bool {
		_, exists := v.Get(m.Ref(head.Namespace))
		return !exists
	})
	return p
}

// storageShortage returns why the volumes of a number of pods would exceed a quota, or "".
func storageShortage(v *state.Snapshot, w object.Workload, n int) string {
	if !hasOwnVolumes(w) {
		return ""
	}
	grown := w.Clone().(object.Workload)
	r, _ := grown.Rollout()
	r.Status.Scale = &object.ScaleStatus{Replicas: n}
	for _, x := range v.StorageShortages(state.StorageChanges{After: map[object.Ref]object.Object{w.Ref(): grown}}) {
		return x.Message
	}
	return ""
}

// hasOwnVolumes reports whether each pod of a workload gets persistent volumes of its own.
func hasOwnVolumes(w object.Workload) bool {
	return slices.ContainsFunc(w.Template().Volumes, func(x object.Volume) bool { return x.Size > 0 })
}
