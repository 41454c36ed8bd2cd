package object

import (
	"fmt"
	"time"
)

// ScaleStatus is the last decision about the number of pods of an autoscaled workload. It is part of the status, so
// that a decision is no drift, makes no plan stale, and is not undone by a revert.
type ScaleStatus struct {
	Replicas int            `json:"replicas"`
	From     int            `json:"from"`               // the number before the decision
	At       time.Time      `json:"at,omitzero"`        // zero if there has been no decision yet
	Reason   string         `json:"reason,omitempty"`   // for people
	Readings []ScaleReading `json:"readings,omitempty"` // on which the decision was based
	// Problem says why the number cannot follow the load now, such as a missing measurement or a full cluster.
	Problem string `json:"problem,omitempty"`
}

// ScaleReading is what one target or schedule asked for.
type ScaleReading struct {
	Target   string  `json:"target"`   // cpu, memory, requests_per_second, prometheus.NAME or schedule.NAME
	Value    float64 `json:"value"`    // the average for each pod; a percentage for cpu and memory, and 0 for a schedule
	Goal     float64 `json:"goal"`     // in the same unit
	Replicas int     `json:"replicas"` // before min and max are applied
	Text     string  `json:"text"`     // Value and Goal for people
}

// Replicas returns the number of pods that the deployment should have now.
func (o *Deployment) Replicas() int {
	return o.Status.replicas(o.Spec.Replicas, o.Spec.Autoscale, o.Spec.KeepsReplicas, o.Spec.Hold)
}

// Replicas returns the number of members that the set should have now.
func (o *StatefulSet) Replicas() int {
	return o.Status.Rollout.replicas(o.Spec.Replicas, o.Spec.Autoscale, o.Spec.KeepsReplicas, o.Spec.Hold)
}

// replicas returns the declared number, unless a hold or autoscaling has chosen one. With autoscaling, the declared
// number is the one that the last plan assumed.
func (st *RolloutStatus) replicas(declared int, a *Autoscale, keeps bool, hold *ScaleHold) int {
	if hold != nil {
		return hold.Replicas
	}
	n := declared
	if st.Scale != nil && (a != nil || keeps) {
		n = st.Scale.Replicas
	}
	if a != nil {
		return a.Limit(n)
	}
	return n
}

// AutoscaleOf returns the autoscale block of an object, or nil.
func AutoscaleOf(o Object) *Autoscale {
	switch o := o.(type) {
	case *Deployment:
		return o.Spec.Autoscale
	case *StatefulSet:
		return o.Spec.Autoscale
	}
	return nil
}

// PodRange returns the fewest and the most pods that a workload can want without a change of its specification.
func PodRange(w Workload) (fewest, most int) {
	if a := AutoscaleOf(w); a != nil {
		if h := HoldOf(w); h != nil {
			return min(a.Min, h.Replicas), max(a.Max, h.Replicas)
		}
		return a.Min, a.Max
	}
	want, _ := w.Pods()
	return want, want
}

// CountsInStatus reports whether the status of a workload has its number of pods, and not its specification.
func (r Rollout) CountsInStatus() bool {
	return r.Autoscale != nil || r.KeepsReplicas != nil && *r.KeepsReplicas
}

// CurrentScale returns the scale status that fits the specification of a workload. It records the number that new
// bounds have forced, so that the former number does not return with the former bounds.
func CurrentScale(w Workload, now time.Time) *ScaleStatus {
	r, _ := w.Rollout()
	if !r.CountsInStatus() {
		return nil
	}
	want, _ := w.Pods()
	switch was := r.Status.Scale; {
	case was == nil:
		return &ScaleStatus{Replicas: want, From: want}
	case r.Autoscale == nil:
		return &ScaleStatus{Replicas: want, From: want}
	case *r.Hold != nil && (was.Replicas != want || was.Problem != ""):
		return &ScaleStatus{Replicas: want, From: was.Replicas, At: now, Reason: "the number was set by hand"}
	case was.Replicas < want:
		return &ScaleStatus{Replicas: want, From: was.Replicas, At: now, Reason: fmt.Sprintf("min is %d", want)}
	case was.Replicas > want:
		return &ScaleStatus{Replicas: want, From: was.Replicas, At: now, Reason: fmt.Sprintf("max is %d", want)}
	default:
		return was
	}
}

// KeepScaledUp returns then, an earlier state of a workload without autoscaling, so that it keeps the pods that
// autoscaling has added since: going back must not take away what the load needs. Otherwise it returns then itself.
func KeepScaledUp(then, now Object) Object {
	w, ok := now.(Workload)
	if !ok || then == nil || then.Ref().Kind != now.Ref().Kind {
		return then
	}
	is, _ := w.Rollout()
	was, _ := then.(Workload).Rollout()
	if !is.CountsInStatus() || is.Status.Scale == nil || was.CountsInStatus() {
		return then
	}
	have, _ := w.Pods()
	if have <= *was.Replicas || is.Autoscale != nil && (have <= is.Autoscale.Min || len(is.Status.Scale.Readings) == 0) {
		return then // no load has raised the number
	}
	next := then.Clone()
	was, _ = next.(Workload).Rollout()
	*was.Replicas, *was.KeepsReplicas = have, true
	return next
}

// AutoscaleForecast is what a plan knows about an autoscaled workload.
type AutoscaleForecast struct {
	Workload Ref    `json:"workload"`
	Replicas int    `json:"replicas"` // that the forecast assumes
	Min      int    `json:"min"`
	Max      int    `json:"max"`
	Fit      int    `json:"fit"`             // how many pods fit if no other workload grows; at most Max
	Limit    string `json:"limit,omitempty"` // why no more fit
	// ByPreemption is how many of the pods that fit need the room of others.
	ByPreemption int `json:"by_preemption,omitempty"`
}

// Load is what a node has measured for autoscaling. The leader keeps it in memory.
type Load struct {
	Pods []PodLoad `json:"pods,omitempty"`
	// Ingress says that the node has an ingress, and that Sets has all sets that received requests from it.
	Ingress bool      `json:"ingress,omitempty"`
	Sets    []SetLoad `json:"sets,omitempty"`
}

// LoadPeriod is how often a node measures its Load while the leader asks for it.
const LoadPeriod = 2 * time.Second

// PodLoad is the usage of one pod during the last LoadPeriod.
type PodLoad struct {
	Namespace string   `json:"namespace"`
	Name      string   `json:"name"`
	Created   uint64   `json:"created"` // see Meta.Created
	Used      Resource `json:"used"`
}

// SetLoad is the rate of requests to the pods of a replica set or stateful set during the last LoadPeriod.
type SetLoad struct {
	Namespace string  `json:"namespace"`
	Set       string  `json:"set"`
	PerSecond float64 `json:"per_second"`
}
