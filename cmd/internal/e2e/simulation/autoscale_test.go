package simulation

import (
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/berthdev/berth/cluster/autoscale"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/plan"
	"github.com/berthdev/berth/cluster/state"
)

// decisionPeriod is how often the simulated leader runs the autoscaler.
const decisionPeriod = 10 * time.Second

// load is the load on all autoscaled workloads.
type load struct {
	pods    float64 // that it takes to handle it
	missing bool    // no measurement arrives
}

func (a actor) changeLoad() bool {
	a.load, a.atRest = load{pods: oneOf(a.dice, 0, 0.5, 1.5, 2.5, 3.5, 9), missing: a.percent(20)}, false
	a.logf("the load becomes %+v", a.load)
	if a.percent(50) {
		a.holdOrRelease()
	}
	return true
}

// holdOrRelease reacts to the load by hand: it holds the number of pods of an autoscaled workload, or ends a hold.
func (a actor) holdOrRelease() {
	b := a.pick(a.project.blocks(), func(b *block) bool {
		o, _ := a.state().Get(b.ref())
		return object.AutoscaleOf(o) != nil || object.HoldOf(o) != nil
	})
	if b == nil {
		return
	}
	o, title := &object.Operation{Name: object.OperationScale, On: []object.Ref{b.ref()}}, "berth scale "+b.ref().String()
	if w, _ := a.state().Get(b.ref()); object.HoldOf(w) != nil {
		o.Release, title = true, title+" --release"
	} else {
		o.Hold, o.Replicas = true, []int{a.IntN(5)}
		title += fmt.Sprintf("=%d --hold", o.Replicas[0])
	}
	if a.commit(a.plan(title, fixed(plan.Request{Operation: o}))) {
		a.counts["hold or release"]++
	}
}

// holdIsKept checks a change of a workload that has a hold before or after it.
func holdIsKept(e state.Event) error {
	was, is := object.HoldOf(e.Before), object.HoldOf(e.After)
	if by := e.After.Head().ChangedBy; !object.Person(by) && (was == nil || is == nil || was.Replicas != is.Replicas) {
		return fmt.Errorf("%s has changed the hold of %s from %v to %v", by, e.Ref, was, is)
	}
	if want, _ := e.After.(object.Workload).Pods(); is != nil && want != is.Replicas {
		return fmt.Errorf("%s is held at %d pods, but wants %d", e.Ref, is.Replicas, want)
	}
	return nil
}

// loadOf returns the measurements that a workload has under the current load.
func (w *world) loadOf(ref object.Ref) (autoscale.Load, bool) {
	if w.load.missing {
		return autoscale.Load{}, false
	}
	workload, _ := state.Find[object.Workload](w.state(), ref)
	a, n := object.AutoscaleOf(workload), w.load.pods
	cpu, memory := workload.Template().Asks()
	l := autoscale.Load{
		Usage:    object.Resource{CPU: object.CPU(n * float64(cpu) * float64(a.CPU) / 100), Memory: object.Bytes(n * float64(memory) * float64(a.Memory) / 100)},
		Requests: n * float64(a.RequestsPerSecond), Queries: map[string]float64{},
	}
	for _, q := range a.Queries {
		l.Queries[q.Name] = n * float64(q.PerPod)
	}
	return l, true
}

// autoscale commits the decisions of the autoscaler if they are due, and reports whether there were any.
func (w *world) autoscale() bool {
	l := w.leader
	if l.scaler.Len() == 0 || w.now.Before(l.decides) {
		return false
	}
	l.decides = w.now.Add(decisionPeriod)
	decisions := l.scaler.Decide(w.state(), autoscale.Even(w.state(), w.loadOf), w.now)
	if len(decisions) == 0 {
		return false
	}
	for _, err := range w.commit(decisions) {
		w.require("no write is refused forever", noWriteIsRefusedForever("the autoscaler", err, true, nil))
	}
	return true
}

// followScaling checks each change of the number of pods of an autoscaled workload.
func (w *world) followScaling(events []state.Event) {
	for _, e := range events {
		if e.Before != nil && e.After != nil && (object.HoldOf(e.Before) != nil || object.HoldOf(e.After) != nil) {
			w.require("a hold lasts until it is released", holdIsKept(e))
			continue
		}
		was, is := object.AutoscaleOf(e.Before), object.AutoscaleOf(e.After)
		if e.Before == nil || e.After == nil || was == nil && is == nil {
			continue
		}
		from, _ := e.Before.(object.Workload).Pods()
		to, _ := e.After.(object.Workload).Pods()
		r, _ := e.After.(object.Workload).Rollout()
		switch {
		case e.Part == object.PartStatus && from != to:
			w.noteSurprise() // a forecast knows no load
			w.history.resized[e.Ref] = true
			if w.history.scaled[e.After.Head().Stack] = true; to > from {
				w.counts["scaled up"]++
			} else if w.counts["scaled down"]++; w.load.missing && measures(is) {
				w.require("missing measurements never scale down", fmt.Errorf("%s went from %d to %d", e.Ref, from, to))
			}
		case was == nil: // a saved plan or a later wave has the number of its time
		case is != nil && to != is.Limit(from) && r.Status.Scale != nil, is == nil && *r.KeepsReplicas && to != from && r.Status.Scale != nil:
			w.require("revisions leave the number of autoscaled pods alone", fmt.Errorf("%s went from %d to %d", e.Ref, from, to))
		}
	}
}

func measures(a *object.Autoscale) bool { return a.MeasuresPods() || len(a.Queries) > 0 }

// countsFitTheLoad holds at rest for autoscaled workloads whose pods all work, unless their status has a problem.
func (w *world) countsFitTheLoad() error {
	v := w.state()
	for ref, o := range declaredObjects(v) {
		a := object.AutoscaleOf(o)
		if a == nil || object.HoldOf(o) != nil || !measures(a) || len(a.Schedules) > 0 || w.load.missing {
			continue
		}
		r, _ := o.(object.Workload).Rollout()
		want, _ := o.(object.Workload).Pods()
		pods := slices.Collect(v.PodsFor(ref))
		if r.Status.Phase != object.RolloutStable || r.Status.Scale.Problem != "" || slices.ContainsFunc(pods, func(p *object.Pod) bool { return serves(p) == 0 }) {
			continue
		}
		if want != a.Limit(int(math.Ceil(w.load.pods))) {
			return fmt.Errorf("%s wants %d pods for a load of %g", ref, want, w.load.pods)
		}
		if len(pods) < want && !hasQuota(v, ref.Namespace) {
			return fmt.Errorf("%s has %d of %d pods", ref, len(pods), want)
		}
		w.counts["count fits the load"]++
	}
	return nil
}

func hasQuota(v *state.Snapshot, namespace string) bool {
	ns, ok := state.Find[*object.Namespace](v, object.Ref{Kind: object.KindNamespace, Name: namespace})
	return ok && ns.Spec.Quota != nil
}

// withoutAssumedReplicas returns a workload without the number of pods that a plan has assumed for it, which is no
// configuration.
func withoutAssumedReplicas(o object.Object) object.Object {
	if w, ok := o.(object.Workload); ok {
		if r, _ := w.Rollout(); r.CountsInStatus() {
			o = o.Clone()
			r, _ = o.(object.Workload).Rollout()
			*r.Replicas = 0
		}
	}
	return o
}

// keepingReplicas returns a workload as it is when it keeps its current number of pods.
func keepingReplicas(o object.Object) object.Object {
	if w, ok := o.(object.Workload); ok {
		if r, _ := w.Rollout(); r.KeepsReplicas != nil && r.Autoscale == nil {
			o = o.Clone()
			r, _ = o.(object.Workload).Rollout()
			*r.KeepsReplicas = true
		}
	}
	return o
}
