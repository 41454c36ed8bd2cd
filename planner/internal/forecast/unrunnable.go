package forecast

import (
	"fmt"
	"slices"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/scheduler"
	"github.com/berthdev/berth/cluster/state"
	"github.com/berthdev/berth/planner/internal/query"
)

// addUnrunnable adds the pods of jobs and checks that could never be placed after a plan to its
// forecast. The simulation does not find them, because they run later or only on request. before
// and after are the states in which the simulation began and ended.
//
// It reports the jobs and checks that the plan changes, and those of any stack that could run
// before and cannot after the plan's changes to nodes, quotas and volumes.
func addUnrunnable(before, after *state.Snapshot, p *object.Plan, f *object.Forecast) {
	ended := f.Outcome == OutcomeHealthy
	changed, volumes, everywhere := map[object.Ref]bool{}, map[object.Ref]bool{}, false
	for i := range p.Changes {
		x := &p.Changes[i]
		changed[x.Ref], changed[x.From] = true, true
		switch x.Ref.Kind {
		case object.KindNode, object.KindNamespace:
			everywhere = true
		case object.KindVolume:
			volumes[x.Ref] = true
		}
	}
	for _, x := range f.Placements { // the first pod of a volume chooses its node
		if pod, ok := state.Find[*object.Pod](after, x.Pod); ok {
			for i := range pod.Spec.Volumes {
				volumes[pod.Spec.Volumes[i].Ref(pod.Namespace)] = true
			}
		}
	}
	reported := map[object.Ref]bool{}
	for _, u := range f.Unplaced {
		if pod, ok := state.Find[*object.Pod](after, u.Pod); ok {
			reported[pod.Owner] = true
		}
	}
	if !ended && everywhere {
		after = withNodesAndQuotas(after, p)
	}
	was, is := &prospects{v: before, partial: !ended}, &prospects{v: after, partial: !ended}
	count := len(f.Unplaced)
	examine := func(o object.Object, own bool) {
		if o == nil || reported[o.Ref()] {
			return
		}
		for _, r := range laterRuns(before, o) {
			if !own && !everywhere && !slices.ContainsFunc(r.pod.Spec.Volumes, func(m object.PodVolume) bool { return volumes[m.Ref(r.pod.Namespace)] }) {
				continue
			}
			if why := is.unfit(r); why != "" && (own || was.unfit(r) == "") {
				f.Unplaced = append(f.Unplaced, object.Unplaced{Pod: r.pod.Ref(), Reason: r.what + " could never run: " + why})
			}
		}
	}
	for i := range p.Changes {
		examine(p.Changes[i].After.Object, !p.Changes[i].OnlyOwns())
	}
	if everywhere || len(volumes) > 0 {
		for _, k := range []object.Kind{object.KindJob, object.KindDeployment} {
			for o := range after.Unowned(k) {
				if !changed[o.Ref()] {
					examine(o, false)
				}
			}
		}
	}
	if len(f.Unplaced) > count {
		slices.SortStableFunc(f.Unplaced, func(a, b object.Unplaced) int { return a.Pod.Compare(b.Pod) })
		f.Unplaced = slices.CompactFunc(f.Unplaced, func(a, b object.Unplaced) bool { return a.Pod == b.Pod })
	}
}

// withNodesAndQuotas returns a state with the plan's changes to nodes and namespaces, for a
// simulation that has ended before their wave.
func withNodesAndQuotas(v *state.Snapshot, p *object.Plan) *state.Snapshot {
	fork := v.Fork()
	_, _ = fork.Apply(v.Index()+1, changesetOf(v, slices.DeleteFunc(slices.Clone(p.Changes), func(x object.PlannedChange) bool {
		return x.Ref.Kind != object.KindNode && x.Ref.Kind != object.KindNamespace || x.After.IsZero()
	}))) // each change was made from this state, so none is refused
	return fork.Snapshot()
}

// laterRun is a pod that a job or a check will create.
type laterRun struct {
	what     string // for messages: "job.backup"
	pod      *object.Pod
	template *object.PodTemplate
}

// laterRuns returns the first pod of a job's next run, or a pod for each check of a workload that
// runs one.
func laterRuns(v *state.Snapshot, o object.Object) []laterRun {
	var out []laterRun
	add := func(what, name string, t *object.PodTemplate) {
		pod := &object.Pod{Meta: object.Meta{Kind: object.KindPod, Namespace: o.Head().Namespace, Name: name, Labels: t.Labels, Owner: o.Ref()}}
		pod.Spec.CPU, pod.Spec.Memory = t.Asks()
		pod.Spec.Volumes = t.Persistent()
		out = append(out, laterRun{what, pod, t})
	}
	if job, ok := o.(*object.Job); ok && job.Spec.Replicas > 0 {
		number := 1
		if stored, ok := state.Find[*object.Job](v, job.Ref()); ok {
			number += stored.Status.Number
		}
		add(job.Ref().Address(), fmt.Sprintf("%s-%d-0", job.Name, number), &job.Spec.Pod)
	}
	if _, r, ok := query.Rollout(o); ok {
		for _, check := range r.Update.RunChecks() {
			add(fmt.Sprintf("the check %q of %s", check.Name, o.Ref().Address()), o.Head().Name+"-"+check.Name, &check.Run.Pod)
		}
	}
	return out
}

// prospects answers whether pods could ever be placed in a state.
type prospects struct {
	v       *state.Snapshot
	partial bool // volumes that are missing in the state would be created later
	vacancy *scheduler.Vacancy
}

// unfit returns why a pod would not start even if no other pod ran; "" if it would.
func (e *prospects) unfit(r laterRun) string {
	pod := *r.pod
	if ns, ok := state.Find[*object.Namespace](e.v, object.Ref{Kind: object.KindNamespace, Name: pod.Namespace}); ok {
		if over := exceeded(object.Quota{CPU: pod.Spec.CPU, Memory: pod.Spec.Memory, Pods: 1, Devices: new(r.template.DeviceCounts())}, ns.Spec.Quota); over != "" {
			return fmt.Sprintf("a pod requests %s, which is more than %s %s", over, object.UnplacedQuota, pod.Namespace)
		}
	}
	if e.partial {
		pod.Spec.Volumes = slices.DeleteFunc(slices.Clone(pod.Spec.Volumes), func(m object.PodVolume) bool {
			_, there := e.v.Get(m.Ref(pod.Namespace))
			return !there
		})
	}
	if e.vacancy == nil {
		e.vacancy = scheduler.NewVacancy(e.v)
	}
	return e.vacancy.Unfit(&pod, r.template)
}
