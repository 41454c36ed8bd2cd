package autoscale

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strconv"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// Measurements are the recent measurements of all workloads.
type Measurements interface {
	// Usage returns what a pod on a node uses, or why there is no recent measurement.
	Usage(p *object.Pod) (used object.Resource, problem string)
	// Requests returns the requests per second that a workload receives through ingresses.
	Requests(w object.Workload) Value
	// Query returns the result of a workload's query.
	Query(w object.Workload, q *object.QueryTarget) Value
}

// Value is a total for all pods of a workload. With a Problem, Number is only a lower bound.
type Value struct {
	Number  float64
	Problem string
}

// Unmeasured returns the problem that the measurements of a node are missing.
func Unmeasured(v *state.Snapshot, node string) string {
	if n, ok := state.Find[*object.Node](v, object.Ref{Kind: object.KindNode, Name: node}); ok && n.Format() < loadFormat {
		return "node " + node + " runs an older release, which sends no measurements, and has to be upgraded"
	}
	return "node " + node + " has sent no recent measurements"
}

const (
	// loadFormat is the first format whose nodes report their load.
	loadFormat = 3
	// tolerance is by how much the load may exceed the target before pods are added.
	tolerance = 0.1
	// settleTime is how long a pod must be ready before measurements show the load that it has taken from the others.
	settleTime = 2*object.LoadPeriod + time.Second
)

// estimate is what one target asks for, in pods.
type estimate struct {
	object.ScaleReading
	least, most float64 // certainly needed, and possibly needed; most is +Inf if it is not known
	problem     string
	measured    int // pods whose usage counts
}

// recommend returns the number of pods that an estimate asks for.
func (e *estimate) recommend(current int) int {
	whole := func(x float64) int { return int(math.Ceil(min(x, math.MaxInt32) - 1e-9)) }
	if e.least > float64(current)*(1+tolerance) {
		return whole(e.least)
	}
	return min(current, whole(e.most))
}

// observation is the state of a workload's pods at one time.
type observation struct {
	now     time.Time
	current int
	warmUp  time.Duration
	warmth  *warmth
	serving []*object.Pod
	stalled []*object.Pod // warm pods that run, but fail their readiness probes
	// unsteady says that a pod is starting, warming up, crashing or lost, so that the others may show less than the load.
	unsteady bool
	stranded string // the problem that a pod is on a lost node, or fits on none
}

func observe(v *state.Snapshot, w object.Workload, pods []*object.Pod, known *warmth, now time.Time) *observation {
	o := &observation{now: now, warmUp: max(object.AutoscaleOf(w).WarmUp.D(), settleTime), warmth: known}
	known.follow(w, pods, o.warmUp, now)
	o.current, _ = w.Pods()
	o.serving = make([]*object.Pod, 0, len(pods))
	for _, p := range pods {
		switch {
		case p.Spec.Stop || p.ForCheck():
		case p.Spec.Node == "":
			if p.Status.Reason == object.ReasonUnplaceable && o.stranded == "" {
				o.stranded = "pod " + p.Name + " fits on no node"
			}
		case p.Status.Ready && !p.Terminal():
			o.serving = append(o.serving, p)
			o.unsteady = o.unsteady || now.Sub(p.Status.ReadySince) < o.warmUp
		default:
			o.unsteady = true
			if x := known.of(p); x.warm && x.stalled && isRunning(p) {
				o.stalled = append(o.stalled, p)
			}
			if n, ok := state.Find[*object.Node](v, object.Ref{Kind: object.KindNode, Name: p.Spec.Node}); ok && n.Status.Condition == object.NodeLost && o.stranded == "" {
				o.stranded = "pod " + p.Name + " is on the lost node " + n.Name
			}
		}
	}
	o.unsteady = o.unsteady || len(o.serving) == 0
	return o
}

// membersFor returns how many members a stateful set has to keep so that a number of them are ready, or else all that
// are ready now. A set removes its highest members, even if the lower ones are lost or failing.
func (o *observation) membersFor(ready int) int {
	numbers := make([]int, len(o.serving))
	for i, p := range o.serving {
		numbers[i] = p.Spec.Ordinal
	}
	slices.Sort(numbers)
	if n := min(ready, len(numbers)); n > 0 {
		return max(ready, numbers[n-1]+1)
	}
	if ready > 0 { // it is not known which member will be the first to serve again
		return o.current
	}
	return 0
}

// resource is a part of a pod's usage.
type resource struct {
	name string
	of   func(object.Resource) int64
}

var (
	cpu    = resource{"cpu", func(r object.Resource) int64 { return int64(r.CPU) }}
	memory = resource{"memory", func(r object.Resource) int64 { return int64(r.Memory) }}
)

// byUsage returns the estimate for a resource. A pod that is warming up counts at most as much as the average of the
// others. Of more pods than the workload wants, as during a rollout, only the busiest count towards scaling up,
// because each uses something without any load. A warm pod also counts while overload keeps it from being ready.
func (o *observation) byUsage(m Measurements, r resource, target object.Utilization) estimate {
	e := estimate{ScaleReading: object.ScaleReading{Target: r.name, Goal: float64(target)}}
	warm, young := make([]float64, 0, 16), make([]float64, 0, 16) // percentages of the request; few stay on the stack
	unknown := o.unsteady
	for _, p := range append(slices.Clip(o.serving), o.stalled...) {
		x := o.warmth.of(p)
		used, problem := m.Usage(p)
		request := r.of(object.Resource{CPU: p.Spec.CPU, Memory: p.Spec.Memory})
		switch percent := 100 * float64(r.of(used)) / float64(max(request, 1)); {
		case o.now.Sub(x.ready) < settleTime:
		case request == 0:
			unknown = true // it is of an older version
		case problem != "":
			unknown, e.problem = true, cmp.Or(e.problem, problem)
		case !p.Status.Ready && percent < e.Goal: // it is not overloaded, and would only lower the average
		case x.warm:
			warm = append(warm, percent)
		default:
			young = append(young, percent)
		}
	}
	counted := warm
	if len(warm) > 0 {
		average := sum(warm) / float64(len(warm))
		for _, x := range young {
			counted = append(counted, min(x, average))
		}
	}
	slices.Sort(counted)
	busiest := counted[max(0, len(counted)-o.current):]
	if e.least, e.most = sum(busiest)/e.Goal, sum(counted)/e.Goal; unknown {
		e.most = math.Inf(1)
	}
	e.measured = len(busiest)
	e.Value = math.Round(sum(busiest) / float64(max(len(busiest), 1)))
	return e
}

func sum(list []float64) (total float64) {
	for _, x := range list {
		total += x
	}
	return total
}

// byTotal returns the estimate for a total of which each pod handles a part. doubt says that it may be too low.
func (o *observation) byTotal(target string, x Value, perPod int, doubt bool) estimate {
	switch {
	case math.IsNaN(x.Number) || math.IsInf(x.Number, 0):
		x = Value{Problem: fmt.Sprintf("the result is %v", x.Number)}
	case x.Number < 0:
		x = Value{Problem: "the result is negative"}
	}
	e := estimate{ScaleReading: object.ScaleReading{Target: target, Goal: float64(perPod)}, problem: x.Problem}
	if e.least, e.most = x.Number/e.Goal, x.Number/e.Goal; doubt || x.Problem != "" {
		e.most = math.Inf(1)
	}
	e.Value = math.Round(10*min(x.Number, 1e15)/float64(max(o.current, 1))) / 10
	return e
}

// describe returns the figures of an estimate for people.
func (e *estimate) describe(current int) string {
	number := func(x float64) string { return strconv.FormatFloat(x, 'f', -1, 64) }
	switch {
	case e.Goal == 0:
		return fmt.Sprintf("%s sets the minimum to %d", e.Target, e.Replicas)
	case e.problem != "" && e.least == 0:
		return e.Target + " is unknown"
	case e.Target == cpu.name || e.Target == memory.name:
		where := ""
		if e.measured > 0 && e.measured < current {
			where = fmt.Sprintf(" on %d of %d pods", e.measured, current)
		}
		return fmt.Sprintf("%s is at %s%% of the request%s, and the target is %s%%", e.Target, number(e.Value), where, number(e.Goal))
	case current == 0:
		return fmt.Sprintf("%s is at %s, and the target is %s per pod", e.Target, number(e.Value), number(e.Goal))
	}
	return fmt.Sprintf("%s is at %s per pod, and the target is %s", e.Target, number(e.Value), number(e.Goal))
}

// estimates returns what each target and each active schedule of a workload asks for. starts has the parsed
// schedules.
func (o *observation) estimates(w object.Workload, starts []object.Schedule, m Measurements) []estimate {
	a, now := object.AutoscaleOf(w), o.now
	var out []estimate
	if a.CPU > 0 {
		out = append(out, o.byUsage(m, cpu, a.CPU))
	}
	if a.Memory > 0 {
		out = append(out, o.byUsage(m, memory, a.Memory))
	}
	if a.RequestsPerSecond > 0 {
		out = append(out, o.byTotal("requests_per_second", m.Requests(w), a.RequestsPerSecond, o.unsteady))
	}
	for i := range a.Queries {
		q := &a.Queries[i]
		out = append(out, o.byTotal("prometheus."+q.Name, m.Query(w, q), q.PerPod, false))
	}
	for i := range out {
		out[i].Replicas = out[i].recommend(o.current)
	}
	for i, s := range a.Schedules {
		if start := starts[i].Next(now.Add(-s.Duration.D())); !start.IsZero() && !start.After(now) {
			out = append(out, estimate{ScaleReading: object.ScaleReading{Target: "schedule." + s.Name, Replicas: s.Min}})
		}
	}
	return out
}
