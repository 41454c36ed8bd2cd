package state

import (
	"cmp"
	"slices"

	"github.com/berthdev/berth/cluster/object"
)

// phaseCounts has the number of pods in each phase. Snapshots share it, so a change copies it.
type phaseCounts []phaseCount

type phaseCount struct {
	phase object.PodPhase
	pods  int
}

// phaseOf returns the phase of a pod, or "" for nil.
func phaseOf(p *object.Pod) object.PodPhase {
	if p == nil {
		return ""
	}
	return cmp.Or(p.Status.Phase, object.PodPending)
}

// after returns the counts after a write of a pod.
func (c phaseCounts) after(old, now *object.Pod) phaseCounts {
	if from, to := phaseOf(old), phaseOf(now); from != to {
		return slices.Clone(c).add(from, -1).add(to, 1)
	}
	return c
}

func (c phaseCounts) add(phase object.PodPhase, n int) phaseCounts {
	if phase == "" {
		return c
	}
	i := slices.IndexFunc(c, func(x phaseCount) bool { return x.phase == phase })
	if i < 0 {
		return append(c, phaseCount{phase, n})
	}
	if c[i].pods += n; c[i].pods == 0 {
		return slices.Delete(c, i, i+1)
	}
	return c
}

// PodsByPhase returns the number of pods in each phase that has any, without reading the pods.
func (v *Snapshot) PodsByPhase() map[string]int {
	counts := map[string]int{}
	for _, x := range v.plan.phases {
		counts[string(x.phase)] = x.pods
	}
	return counts
}
