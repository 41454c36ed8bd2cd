package monitor

import (
	"slices"

	"github.com/berthdev/berth/cluster/object"
)

// AutoscaleProblem returns why the number of pods of an autoscaled workload cannot follow its load, or "".
func AutoscaleProblem(w object.Workload) string {
	if r, ok := w.Rollout(); ok && r.Autoscale != nil && r.Status.Scale != nil {
		return r.Status.Scale.Problem
	}
	return ""
}

var (
	readingLabels    = slices.Concat(workloadLabels, []string{"target"})
	autoscaleMin     = metric("berth_autoscale_min_pods", "Minimum number of pods of an autoscaled workload.", workloadLabels...)
	autoscaleMax     = metric("berth_autoscale_max_pods", "Maximum number of pods of an autoscaled workload.", workloadLabels...)
	autoscaleProblem = metric("berth_autoscale_problem", "1 if the number of pods of an autoscaled workload cannot follow its load.", workloadLabels...)
	holdTime         = metric("berth_autoscale_hold_timestamp_seconds", "Time since which the number of pods has been held by hand.", workloadLabels...)
	decisionTime     = metric("berth_autoscale_decision_timestamp_seconds", "Time of the last decision that changed the number of pods.", workloadLabels...)
	decisionFrom     = metric("berth_autoscale_decision_previous_pods", "Number of pods before the last decision.", workloadLabels...)
	readingPods      = metric("berth_autoscale_reading_pods", "Number of pods that a target or schedule asked for at the last decision.", readingLabels...)
	readingValue     = metric("berth_autoscale_reading_value", "Average for each pod that a target measured at the last decision: a percentage of the request for cpu and memory.", readingLabels...)
	readingGoal      = metric("berth_autoscale_reading_goal", "Value that a target aimed at in the last decision.", readingLabels...)
	budgetRequired   = metric("berth_disruption_budget_required_pods", "Number of pods that the disruption budget of a workload requires to stay ready.", workloadLabels...)
	budgetSpare      = metric("berth_disruption_budget_spare_pods", "Number of ready pods that drains, moves and preemption may stop now.", workloadLabels...)
)

// autoscaling reports the hold, the bounds and the last decision of a workload, if it is autoscaled.
func autoscaling(out sink, w object.Workload, labels []string) {
	if hold := object.HoldOf(w); hold != nil {
		out.timestamp(holdTime, hold.Since, labels...)
	}
	r, _ := w.Rollout()
	if r.Autoscale == nil {
		return
	}
	out.gauge(autoscaleMin, float64(r.Autoscale.Min), labels...)
	out.gauge(autoscaleMax, float64(r.Autoscale.Max), labels...)
	out.flag(autoscaleProblem, AutoscaleProblem(w) != "", labels...)
	last := r.Status.Scale
	if last == nil || last.At.IsZero() {
		return
	}
	out.timestamp(decisionTime, last.At, labels...)
	out.gauge(decisionFrom, float64(last.From), labels...)
	for _, x := range last.Readings {
		labels := append(slices.Clip(labels), x.Target)
		out.gauge(readingPods, float64(x.Replicas), labels...)
		if x.Goal > 0 { // a schedule measures nothing
			out.gauge(readingValue, x.Value, labels...)
			out.gauge(readingGoal, x.Goal, labels...)
		}
	}
}

// budget reports the disruption budget of a workload, if it has one.
func (s Scrape) budget(out sink, w object.Workload, labels []string) {
	budget := object.BudgetOf(w)
	if budget == nil {
		return
	}
	spare := 0
	for p := range s.State.PodsFor(w.Ref()) {
		if b, ready := s.State.BudgetFor(p); ready {
			spare = b.Spare()
			break
		}
	}
	want, _ := w.Pods()
	out.gauge(budgetRequired, float64(budget.Least(want)), labels...)
	out.gauge(budgetSpare, float64(spare), labels...)
}
