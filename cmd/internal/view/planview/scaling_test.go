package planview

import (
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/view/display"
	"github.com/berthdev/berth/cmd/internal/view/internal/viewtest"
)

// crowdedDrain returns the plan of a drain that concerns autoscaled workloads, preempts pods, and is blocked.
func crowdedDrain() *object.Plan {
	pod := func(name string) object.Ref { return viewtest.Ref(object.KindPod, name) }
	web, db := viewtest.Ref(object.KindDeployment, "web"), viewtest.Ref(object.KindStatefulSet, "db")
	const budget = "the disruption budget of stateful_set.db requires 3 ready, and it has 3"
	return &object.Plan{Format: object.PlanFormat, Time: viewtest.Now,
		Operation: &object.Operation{Name: object.OperationDrain, On: []object.Ref{{Kind: object.KindNode, Name: "n1"}}},
		Forecast: object.Forecast{Outcome: "healthy", Start: 1, Stop: 3,
			Autoscaled: []object.AutoscaleForecast{
				{Workload: viewtest.Ref(object.KindDeployment, "api"), Replicas: 1, Min: 1, Max: 4, Fit: 4},
				{Workload: web, Replicas: 6, Min: 2, Max: 20, Fit: 11, Limit: "0 of 3 nodes have enough cpu"},
			},
			Preemptions: 2,
			Preempted:   []object.Preemption{{Pod: pod("batch-0"), Workload: viewtest.Ref(object.KindJob, "batch"), Stack: "reports", Node: "n2", Priority: -1, For: pod("web-7f9c-6"), Waits: true}},
			Blocked:     []object.Blocked{{Pod: pod("db-0"), Workload: db, Reason: budget}, {Pod: pod("db-2"), Workload: db, Reason: budget}},
		}}
}

func TestScalingInAllFormats(t *testing.T) {
	p := crowdedDrain()
	viewtest.Golden(t, "scaling.txt", func(w io.Writer) error { return Print(w, p, display.Options{}) })
	viewtest.Golden(t, "scaling.md", func(w io.Writer) error { return Markdown(w, p, false) })
	viewtest.Golden(t, "scaling-annotations.txt", func(w io.Writer) error { return Annotations(display.NewWriter(w), p) })
	page := NewPage(p, "drain.plan")
	viewtest.Golden(t, "scaling-facts.txt", func(w io.Writer) (err error) {
		for _, f := range page.Facts {
			_, e := fmt.Fprintf(w, "%s [%s] %q %q\n", f.Name, f.Level, f.Text, f.Items)
			err = errors.Join(err, e)
		}
		return err
	})
	if page.Apply != "" {
		t.Errorf("the page offers %q for a blocked drain", page.Apply)
	}
	// More pods are the remedy, so the budget must not refuse them.
	p.Operation = &object.Operation{Name: object.OperationScale, On: []object.Ref{p.Forecast.Blocked[0].Workload}, Replicas: []int{4}}
	if NewPage(p, "scale.plan").Apply == "" {
		t.Error("the page does not offer to apply a scale operation")
	}
}

// A comment that has no room for the whole forecast still has the assumed numbers and the workloads of all victims.
func TestScalingInLongMarkdown(t *testing.T) {
	p := crowdedDrain()
	f := &p.Forecast
	for i := range 500 {
		w := viewtest.Ref(object.KindDeployment, fmt.Sprint("worker", i/100))
		f.Steps = append(f.Steps, object.ForecastStep{Op: object.StepStop, Ref: f.Preempted[0].Pod, Workload: viewtest.Ref(object.KindDeployment, fmt.Sprint("w", i))})
		f.Preempted = append(f.Preempted, object.Preemption{Pod: viewtest.Ref(object.KindPod, fmt.Sprint("worker-", i)), Workload: w})
	}
	f.Preemptions = len(f.Preempted)
	var out strings.Builder
	if err := Markdown(&out, p, false); err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{"is assumed to have 6 pods", "501 pods will be preempted", "481 more pods of", "shop/deployment.worker4", "requires 3 ready"} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("the comment lacks %q", want)
		}
	}
}
