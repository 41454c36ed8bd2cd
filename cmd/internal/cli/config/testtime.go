package config

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
	"github.com/berthdev/berth/hcl"
	"github.com/berthdev/berth/planner"
)

// workloads returns the deployments, stateful sets and jobs of the cluster, as they will be after some changes.
func (w *testCluster) workloads(changes []object.PlannedChange) []object.Workload {
	all := map[object.Ref]object.Workload{}
	kinds := []object.Kind{object.KindDeployment, object.KindStatefulSet, object.KindJob}
	for _, kind := range kinds {
		for x := range state.All[object.Workload](w.store.Snapshot(), kind) {
			all[x.Ref()] = x
		}
	}
	for i := range changes {
		c := &changes[i]
		if x, ok := c.After.Object.(object.Workload); ok && slices.Contains(kinds, c.Ref.Kind) {
			all[c.Ref] = x
		} else {
			delete(all, c.Ref)
		}
	}
	return slices.SortedFunc(maps.Values(all), func(a, b object.Workload) int { return a.Ref().Compare(b.Ref()) })
}

// play starts the loads of a run, and forgets the activity before it.
func (w *testCluster) play(loads []hcl.TestLoadBlock) {
	w.timeline.TakeActivity()
	for _, l := range loads {
		if l.Workload.Kind == object.KindJob {
			w.timeline.SetDuration(l.Workload, l.Duration)
			continue
		}
		points := make([]planner.LoadPoint, len(l.Points))
		for i, p := range l.Points {
			points[i] = planner.LoadPoint(p)
		}
		w.timeline.Play(l.Workload, points, l.Repeat)
	}
}

// advanceTo lets the time pass, and returns the activity since the loads were started. Runs of the jobs in fail end
// with an error.
func (w *testCluster) advanceTo(end time.Time, fail []object.Ref) (map[object.Ref]hcl.TestActivity, error) {
	err := w.timeline.AdvanceTo(end, failingNodes(fail))
	w.now = w.timeline.Now()
	out := map[object.Ref]hcl.TestActivity{}
	for ref, a := range w.timeline.TakeActivity() {
		out[ref] = hcl.TestActivity(*a)
	}
	return out, err
}

// failingNodes returns simulated nodes on which the runs of some jobs end with an error.
func failingNodes(jobs []object.Ref) planner.NodeModel {
	nodes := planner.DefaultNodes
	nodes.Fails = func(pod *object.Pod) bool { return slices.Contains(jobs, pod.Owner) }
	return nodes
}

// describeResult returns what has happened during a run that advanced the clock, as lines for people.
func describeResult(r *hcl.TestResult) []string {
	out := []string{fmt.Sprintf("From %s to %s:", r.Began.Format(time.RFC3339), r.Ended.Format(time.RFC3339))}
	for _, w := range r.Workloads {
		a, address := r.Activity[w.Ref()], w.Ref().Address()
		if len(a.Starts)+a.Succeeded+a.Failed+a.Stopped+a.Skipped > 0 {
			out = append(out, fmt.Sprintf("  %s: %d started, %d succeeded, %d failed, %d stopped, %d skipped", address, len(a.Starts), a.Succeeded, a.Failed, a.Stopped, a.Skipped))
		}
		rollout, _ := w.Rollout()
		if rollout.Autoscale == nil {
			continue
		}
		want, have := w.Pods()
		out = append(out, fmt.Sprintf("  %s: ends with %d of %d ready", address, have.Ready, want))
		for _, d := range a.Decisions {
			out = append(out, fmt.Sprintf("    +%-10s %d -> %d: %s", object.Duration(d.At.Sub(r.Began).Round(time.Second)), d.From, d.Replicas, d.Reason))
		}
		if s := rollout.Status.Scale; s != nil && s.Problem != "" {
			out = append(out, "    problem: "+s.Problem)
		}
	}
	return out
}
