package controller

import (
	"slices"
	"time"

	"github.com/berthdev/berth/cluster/controller/internal/health"
	"github.com/berthdev/berth/cluster/controller/internal/reconcile"
	"github.com/berthdev/berth/cluster/controller/internal/volume"
	"github.com/berthdev/berth/cluster/object"
)

// setRollout is what the controllers of stateful sets and daemon sets share. Both replace their pods themselves.
type setRollout struct {
	*reconcile.Work
	of       object.Workload
	rollout  *object.RolloutStatus // within the status that is being computed
	version  string                // digest of the wanted version
	declared string                // digest of the version that the specification declares; "" if that is not known
	pins     map[string]string     // contents that pods of the declared version pin in place of the current ones
	minReady object.Duration
}

// restart starts a rollout of some pods, or resets its progress after a change of the specification. It reports
// whether the version is a new one.
func (s *setRollout) restart(pods int, how string) (isNew bool) {
	st := s.rollout
	spec, _ := s.of.Rollout()
	takeBaseline(s.State, s.of, st, s.version)
	resetLowestIfStable(st, s.Now)
	if isNew = st.Set != s.version && !*spec.Paused; isNew {
		if st.Set != "" {
			s.RecordEvent(s.of.Ref(), reconcile.LevelInfo, "rolling", "rolling out another version, %s", how)
		}
		st.Set, st.Since, st.Step = s.version, s.Now, 0
		st.Retries, st.Retried = *spec.Retries, time.Time{}
		st.Lowest, st.LowestAt = pods, s.Now
	} else if st.Retries != *spec.Retries {
		st.Retries, st.Retried = *spec.Retries, s.Now
		s.RecordEvent(s.of.Ref(), reconcile.LevelInfo, "retried", "retrying the version")
	}
	st.Observed, st.Phase, st.Progress, st.Best = s.of.Head().Version, object.RolloutProgressing, s.Now, 0
	st.Reason, st.Message, st.LastLog = "", "", nil
	return isNew
}

// excuse adds a pod of the wanted version that is not ready to a shortfall, and returns what is wrong with it. It
// returns nil if the rollout has to wait for the pod.
func (s *setRollout) excuse(p *object.Pod, current bool, to *shortfall) *reconcile.Failure {
	f, failing := health.PodFailure(s.Work, p)
	if !current || !failing || !to.add(s.Work, s.rollout, p) {
		return nil
	}
	return &f
}

// setMinReady decides how long a pod has to be ready to count as available. This is the update's min_ready_time or,
// until one pod of an unproven version has run for it, the template's minimum run time.
func (s *setRollout) setMinReady(declared object.Duration) {
	least, isNew := s.of.Template().MinReadyTime(), func(p *object.Pod) bool { return hasVersion(p, s.version) }
	if s.minReady = declared; declared == 0 && s.rollout.Proven != s.version && !health.AnyAvailable(s.Work, s.State.PodSet(s.of.Ref()), least, isNew) {
		s.minReady = least
	}
}

// podVolumes returns the volumes of a pod: those that have returns for their labels, and new ones with a specification.
func (s *setRollout) podVolumes(pod string, t *object.PodTemplate, spec object.PersistentVolumeSpec, have func(as string) *object.PersistentVolume) []object.PodVolume {
	out := t.Persistent()
	for i := range out {
		if v := &out[i]; v.Volume != "" {
			continue // an object that is declared by itself
		} else if x := have(v.Name); x != nil {
			s.Expect(x) // it must not be deleted in the meantime
			v.Volume = x.Name
		} else {
			at := slices.IndexFunc(t.Volumes, func(x object.Volume) bool { return x.Name == v.Name })
			v.Volume = volume.Create(s.Work, pod, &t.Volumes[at], spec, s.of.Head().Stack)
		}
	}
	return out
}

// fail stops the rollout where it is. The revision controller, or a person, decides what follows.
func (s *setRollout) fail(f *reconcile.Failure) {
	if s.rollout.Reason != f.Reason || s.rollout.Message != f.Message {
		markRolloutFailed(s.Work, s.of, s.rollout, f)
	}
}
