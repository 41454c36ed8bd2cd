package view

import (
	"fmt"
	"io"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/view/display"
	"github.com/berthdev/berth/cmd/internal/view/phrase"
)

// autoscaleColumn shows the bounds of an autoscaled workload.
var autoscaleColumn = wideCol("AUTOSCALE", func(w object.Workload, _ time.Time) string {
	a, scale := autoscaleOf(w)
	switch {
	case a == nil:
		return ""
	case scale.Problem != "":
		return fmt.Sprintf("%d-%d (problem)", a.Min, a.Max)
	}
	return fmt.Sprintf("%d-%d", a.Min, a.Max)
})

// autoscaleOf returns the autoscale block of a workload, or nil, and its last decision.
func autoscaleOf(w object.Workload) (*object.Autoscale, object.ScaleStatus) {
	r, ok := w.Rollout()
	switch {
	case !ok:
		return nil, object.ScaleStatus{}
	case r.Status.Scale == nil:
		return r.Autoscale, object.ScaleStatus{}
	}
	return r.Autoscale, *r.Status.Scale
}

// Autoscaling prints why an autoscaled workload has its number of pods. It prints nothing for other workloads.
func Autoscaling(out io.Writer, w object.Workload, pods []*object.Pod, now time.Time, o display.Options) error {
	p := display.NewPrinter(out, o)
	printFacts(p, append(autoscaleFacts(w, now), warmUpFacts(w, pods, now)...))
	return p.Err()
}

// autoscaleFacts returns the hold of a workload, or its bounds, its last decision with the readings, and its problem.
func autoscaleFacts(w object.Workload, now time.Time) [][2]string {
	if hold := object.HoldOf(w); hold != nil {
		return [][2]string{{"Autoscaling", fmt.Sprintf("held at %s for %s. To end the hold, run: berth scale %s --release", phrase.Plural(hold.Replicas, "pod"), phrase.Age(hold.Since, now), object.Named(w))}}
	}
	a, scale := autoscaleOf(w)
	if a == nil {
		return nil
	}
	want, _ := w.Pods()
	decision := "none yet"
	if !scale.At.IsZero() {
		decision = fmt.Sprintf("from %d to %d at %s (%s ago): %s", scale.From, scale.Replicas, scale.At.UTC().Format(time.RFC3339), phrase.Age(scale.At, now), display.OneLine(scale.Reason))
	}
	for _, x := range scale.Readings {
		decision += fmt.Sprintf("\n  %s: %s", phrase.Plural(x.Replicas, "pod"), display.OneLine(x.Text))
	}
	out := [][2]string{{"Autoscaling", fmt.Sprintf("%s (min %d, max %d)", phrase.Plural(want, "pod"), a.Min, a.Max)}, {"Last decision", decision}}
	if scale.Problem != "" {
		out = append(out, [2]string{"Problem", scale.Problem})
	}
	return out
}

// warmUpFacts returns how many pods became ready too recently for their usage to count in full.
func warmUpFacts(w object.Workload, pods []*object.Pod, now time.Time) [][2]string {
	a := object.AutoscaleOf(w)
	if a == nil || a.CPU == 0 && a.Memory == 0 || object.HoldOf(w) != nil {
		return nil
	}
	young := 0
	for _, p := range pods {
		if p.Status.Ready && !p.Spec.Stop && !p.ForCheck() && now.Sub(p.Status.ReadySince) < a.WarmUp.D() {
			young++
		}
	}
	if young == 0 {
		return nil
	}
	return [][2]string{{"Warming up", fmt.Sprintf("%s became ready in the last %s (warm_up). For that long, the usage of new pods alone does not scale up.", phrase.Plural(young, "pod"), a.WarmUp)}}
}

// budgetFacts returns the state of a workload's disruption budget, if it has one. It counts the pods, because the
// status of a deployment counts a moving pod and its replacement as one.
func budgetFacts(w object.Workload, pods []*object.Pod) [][2]string {
	budget := object.BudgetOf(w)
	if budget == nil {
		return nil
	}
	ready := 0
	for _, p := range pods {
		if p.Status.Ready && !p.Spec.Stop && !p.Terminal() && !p.IsRun() {
			ready++
		}
	}
	want, _ := w.Pods()
	least := budget.Least(want)
	return [][2]string{{"Budget", fmt.Sprintf("%d must stay ready, %d ready, %d may be disrupted", least, ready, max(0, ready-least))}}
}
