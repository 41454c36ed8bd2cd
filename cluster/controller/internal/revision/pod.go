package revision

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/berthdev/berth/cluster/controller/internal/health"
	"github.com/berthdev/berth/cluster/controller/internal/reconcile"
	"github.com/berthdev/berth/cluster/object"
)

// minRunTimeHealth returns the health of an object whose pods are ready. Pods without a readiness
// probe have to run for some time before they count. Reverts do not wait: these pods have run
// before.
func (a *reconciler) minRunTimeHealth(o object.Object) gate {
	if a.rev.Spec.Cause == object.CauseRevert {
		return gate{}
	}
	var from time.Time
	switch x := o.(type) {
	case *object.Pod:
		if x.Spec.Pod != nil {
			_, from = health.Available(a.Work, x, x.Spec.Pod.MinReadyTime())
		}
	case object.Workload:
		if _, rolls := x.Rollout(); !rolls { // otherwise its rollout has checked it
			from = health.FirstAvailableAt(a.Work, x)
		}
	}
	if a.Now.Before(from) {
		return a.waitForTime(from)
	}
	return gate{}
}

// runHealth returns the health of a pod that runs to its end and has not succeeded. There is no
// deadline while a container runs, only for the time in which none does.
func (a *reconciler) runHealth(p *object.Pod) gate {
	a.runningPods = append(a.runningPods, p.Ref())
	since := reconcile.Latest(a.waveStart(), p.CreatedAt) // it may have had to wait for the pod that it replaces
	if p.Status.Phase == object.PodLost {
		since = reconcile.Latest(since, p.Status.Since)
	}
	for i := range p.Status.Containers {
		c := &p.Status.Containers[i]
		if c.State == "running" && p.Status.Phase != object.PodLost {
			return a.waitForEvent()
		}
		since = reconcile.Latest(since, c.Finished)
	}
	return a.waitForDeadline(p, since, health.PodDeadline, "not running", health.DescribePod(p))
}

// waitMessage says which pods the revision waits for until they have succeeded, or which controller of a
// resource type has to clean up; "" if there are none. It does not name many pods, since each that ends would cause one more write.
func (a *reconciler) waitMessage() string {
	const most = 3
	switch n := len(a.runningPods); {
	case n == 0 && a.cleanedUp != nil:
		return fmt.Sprintf("waits until %s has cleaned up after %s, for %s at most", a.State.ControllerOf(a.cleanedUp), a.cleanedUp.DeclaredAt(), object.Duration(object.CleanupTime))
	case n == 0:
		return ""
	case n > most:
		return fmt.Sprintf("waits until more than %d pods have succeeded", most)
	}
	names := make([]string, len(a.runningPods))
	for i, r := range a.runningPods {
		names[i] = r.Address()
	}
	verb := " has"
	if len(names) > 1 {
		verb = " have"
	}
	return "waits until " + strings.Join(names, ", ") + verb + " succeeded"
}

// dependsOnRunningPod reports whether an object depends, directly or through others, on a pod that
// an earlier revision has started and that has not succeeded yet: its change has to wait, too.
func (a *reconciler) dependsOnRunningPod(o object.Object) bool {
	return len(a.inheritedPods) > 0 && a.dependsOn(o, a.inheritedPods...)
}

// dependsOn reports whether an object depends on any of some others, directly or indirectly.
func (a *reconciler) dependsOn(o object.Object, others ...object.Ref) bool {
	seen := map[object.Ref]bool{}
	var leads func(list []object.Ref) bool
	leads = func(list []object.Ref) bool {
		for _, r := range list {
			if seen[r] {
				continue
			}
			seen[r] = true
			if slices.Contains(others, r) {
				return true
			}
			if x := a.get(r); x != nil && leads(x.Head().After) {
				return true
			}
		}
		return false
	}
	return leads(o.Head().After)
}

// statusIfSucceeded returns the status of a pod that had succeeded before the revision which is
// being reverted replaced it: a migration does not run again because a later one failed. The status
// of other pods is empty, and they start again.
func (a *reconciler) statusIfSucceeded(before object.Object) object.PodStatus {
	p, ok := before.(*object.Pod)
	if !ok || p.Status.Phase != object.PodSucceeded || !p.RunsToEnd() {
		return object.PodStatus{}
	}
	st := p.Status
	st.Address, st.Message = "", "had succeeded before, and was not run again when revision "+fmt.Sprint(a.rev.Spec.Parent)+" was reverted"
	return st
}
