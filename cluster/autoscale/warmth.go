package autoscale

import (
	"maps"
	"time"

	"github.com/berthdev/berth/cluster/object"
)

// reasonNotAlive is the reason of a pod after a liveness probe has stopped one of its containers.
const reasonNotAlive = "not_alive"

// warmth remembers which pods of a workload have warmed up. Their status cannot show that, because it has only the
// latest time at which they became ready, and overloaded pods fail their probes again and again.
type warmth struct {
	since time.Time // of the first observation
	pods  map[podID]*podWarmth
}

type podID struct {
	name    string
	created uint64
}

type podWarmth struct {
	seen    time.Time
	started time.Time // of its newest container
	ready   time.Time // when it first became ready after that; zero if it has not
	warm    bool
	stalled bool // it has failed a probe since it was last ready
}

// follow updates what is known about the pods of a workload, and forgets those that are gone.
func (h *warmth) follow(w object.Workload, pods []*object.Pod, warmUp time.Duration, now time.Time) {
	if h.pods == nil {
		h.since, h.pods = now, map[podID]*podWarmth{}
	}
	r, _ := w.Rollout()
	for _, p := range pods {
		x, started := h.of(p), lastStart(p)
		if x == nil {
			x = &podWarmth{started: started}
			h.pods[podID{p.Name, p.Created}] = x
		}
		if !started.Equal(x.started) { // overload also fails liveness probes, but after a crash the pod warms up again
			*x = podWarmth{started: started, warm: x.warm && x.stalled}
		}
		x.seen = now
		runs, proven := isRunning(p), isProven(r.Status, p)
		switch {
		case !x.ready.IsZero():
		case p.Status.Ready:
			x.ready = p.Status.ReadySince
		case runs && proven && !started.IsZero() && started.Before(h.since) && now.Sub(started) >= r.Update.ProgressDeadline.D():
			x.ready = started // only an earlier leader could have seen it ready, and it has had the time for that
		}
		wasReady := p.Status.Ready || !x.ready.IsZero()
		x.stalled = wasReady && !p.Status.Ready && (x.stalled || runs || p.Status.Reason == reasonNotAlive)
		// A new version that fails its probes this early may be broken rather than overloaded.
		x.warm = x.warm || wasReady && now.Sub(x.ready) >= warmUp && (p.Status.Ready || runs && proven)
	}
	maps.DeleteFunc(h.pods, func(_ podID, x *podWarmth) bool { return !x.seen.Equal(now) })
}

func (h *warmth) of(p *object.Pod) *podWarmth { return h.pods[podID{p.Name, p.Created}] }

// lastStart returns when the newest container of a pod started.
func lastStart(p *object.Pod) (last time.Time) {
	for i := range p.Status.Containers {
		if at := p.Status.Containers[i].Started; at.After(last) {
			last = at
		}
	}
	return last
}

// isRunning reports whether a pod runs, and none of its containers has failed.
func isRunning(p *object.Pod) bool {
	for i := range p.Status.Containers {
		if c := &p.Status.Containers[i]; c.State != "running" && c.ExitCode != 0 {
			return false
		}
	}
	return p.Status.Phase == object.PodRunning
}

// isProven reports whether a pod is of a version whose rollout has been completed.
func isProven(st *object.RolloutStatus, p *object.Pod) bool {
	return st.Phase == object.RolloutStable || st.Proven != "" && (p.Owner.Name == st.Proven || p.Annotations[object.AnnotationVersion] == st.Proven)
}
