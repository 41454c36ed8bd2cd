package simulation

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

const (
	// oneOffTime is how long a one-off command runs. It is long enough to meet the following steps.
	oneOffTime = 40 * time.Second
	// endlessProgram is a one-off command that does not end.
	endlessProgram = "console"
)

func (w *world) runOneOff(workload object.Ref, program string) error {
	body, _ := json.Marshal(object.OneOff{Workload: workload, Program: program})
	_, err := w.masters.call(http.MethodPost, "/v1/runs", "application/json", body)
	w.command(fmt.Sprintf("berth run %s -- %s", workload, program), err)
	return err
}

// sometimesRunOneOff starts a one-off command beside a step. It has dice of its own, so the step's choices stay the same.
func (a actor) sometimesRunOneOff() {
	d := newDice(a.state().Index(), a.id, 1)
	if a.waits || !d.percent(20) {
		return
	}
	b := d.pick(a.project.blocks(), func(b *block) bool {
		_, exists := a.state().Get(b.ref())
		return exists && b.kind.HasPods()
	})
	if b != nil && a.runOneOff(b.ref(), "backfill") == nil {
		a.counts["one-off command"]++
	}
}

func isEndless(v *state.Snapshot, p *object.Pod) bool {
	job, ok := state.Find[*object.Job](v, p.Owner)
	return ok && job.Spec.OneOff != nil && job.Spec.OneOff.Program == endlessProgram
}

// oneOffsStayApart checks that each one-off job has one run and a workload, and that no service leads to its pod.
func oneOffsStayApart(v *state.Snapshot) error {
	for job := range state.All[*object.Job](v, object.KindJob, state.Matching(object.IsOneOff)) {
		if _, ok := v.Get(job.Spec.OneOff.Workload); !ok {
			return fmt.Errorf("%s has outlived its workload", job.Ref())
		}
		if job.Status.Number > 1 || v.PodSet(job.Ref()).Count(state.AnyPod) > 1 {
			return fmt.Errorf("%s has run twice", job.Ref())
		}
		for p := range v.PodsOf(job.Ref()) {
			for e := range state.All[*object.Endpoints](v, object.KindEndpoints) {
				if e.Spec.Serves(p.Name, p.Status.Address) {
					return fmt.Errorf("%s leads to %s", e.Ref(), p.Ref())
				}
			}
		}
	}
	return nil
}

// runningOneOffs returns the number of one-off commands that run and have not been asked to stop.
func runningOneOffs(v *state.Snapshot) (n int) {
	for p := range state.All[*object.Pod](v, object.KindPod, state.Matching(object.IsOneOff)) {
		if p.Status.Phase == object.PodRunning && !p.Spec.Stop {
			n++
		}
	}
	return n
}

// announcedOneOffStops returns the one-off jobs of whose end the plan warns.
func (x *watch) announcedOneOffStops() (jobs []object.Ref) {
	for job := range state.All[*object.Job](x.before, object.KindJob, state.Matching(object.IsOneOff)) {
		if slices.ContainsFunc(x.plan.Warnings, func(d object.Diagnostic) bool { return strings.Contains(d.Detail, "job/"+job.Name+" ") }) {
			jobs = append(jobs, job.Ref())
		}
	}
	return jobs
}
