package planview

import (
	"fmt"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/view/display"
	"github.com/berthdev/berth/cmd/internal/view/phrase"
)

// mostAutoscaled is how many autoscaled workloads whose maximum fits are listed.
const mostAutoscaled = 10

// autoscaled prints the number of pods that the forecast assumes for each autoscaled workload, and whether its
// maximum fits.
func (p *printer) autoscaled(list []object.AutoscaleForecast) {
	fitting := 0
	for _, x := range list {
		line := fmt.Sprintf("Autoscaling: %s%s is assumed to have %s (min %d, max %d). ", x.Workload.Address(), p.namespace(x.Workload), phrase.Plural(x.Replicas, "pod"), x.Min, x.Max)
		if x.Fit < x.Max {
			p.Line(line, p.Paint(display.Yellow, fitOf(x)), ": ", x.Limit)
		} else if fitting++; fitting <= mostAutoscaled {
			p.Line(line, "The maximum fits.")
		}
	}
	if fitting > mostAutoscaled {
		p.Line(fmt.Sprintf("Autoscaling: the maximum also fits for %s.", phrase.Plural(fitting-mostAutoscaled, "more workload")))
	}
}

func fitOf(x object.AutoscaleForecast) string {
	return fmt.Sprintf("Only %d of %d fit", x.Fit, x.Max)
}

// preempted prints the pods that are stopped to make room.
func (p *printer) preempted(f *object.Forecast) {
	if f.Preemptions == 0 {
		return
	}
	p.Line()
	p.Line(p.Paint(display.Yellow, phrase.Plural(f.Preemptions, "pod")+" will be preempted"), ":")
	for _, x := range f.Preempted {
		p.Line("  ", preemption(x))
	}
	if hidden := f.Preemptions - len(f.Preempted); hidden > 0 {
		p.Line("  ", phrase.Plural(hidden, "pod"), " that you may not read")
	}
}

func preemption(x object.Preemption) string {
	text := fmt.Sprintf("%s/%s on %s (priority %d", x.Pod.Namespace, x.Pod.Name, x.Node, x.Priority)
	if x.Stack != "" {
		text += ", stack " + x.Stack
	}
	if text += ") makes room for " + x.For.Name; x.Waits {
		text += "; its workload then waits for room"
	}
	return text
}

// blocked prints the pods that disruption budgets keep from moving.
func (p *printer) blocked(list []object.Blocked) {
	for _, g := range blockedByReason(list) {
		p.Line()
		p.Line(p.Paint(display.Red, phrase.Verb(len(g.pods), "pod", "is", "are")+" blocked from moving"), ": ", phrase.Names(g.pods))
		p.Line("  ", g.reason, ". Lower the budget, or run more pods.")
	}
}

func blockedByReason(list []object.Blocked) []unplacedGroup {
	same := make([]object.Unplaced, len(list))
	for i, x := range list {
		same[i] = object.Unplaced{Pod: x.Pod, Reason: x.Reason}
	}
	return unplacedByReason(same)
}

// scalingFindings returns what autoscaled, preempted and blocked print as warnings.
func scalingFindings(f *object.Forecast) (out object.Diagnostics) {
	warn := func(summary, detail, address string) {
		out = append(out, object.Diagnostic{Severity: object.SeverityWarning, Summary: summary, Detail: detail, Address: address})
	}
	for _, x := range f.Autoscaled {
		if x.Fit < x.Max {
			warn("The maximum of pods does not fit", fitOf(x)+": "+x.Limit, x.Workload.Address())
		}
	}
	for _, x := range f.Preempted {
		warn("A pod will be preempted", preemption(x), x.Pod.String())
	}
	if hidden := f.Preemptions - len(f.Preempted); hidden > 0 {
		warn("Pods will be preempted", "The plan preempts "+phrase.Plural(hidden, "pod")+" that its author may not read.", "")
	}
	for _, g := range blockedByReason(f.Blocked) {
		warn("A disruption budget blocks the plan", phrase.Names(g.pods)+": "+g.reason, "")
	}
	return out
}
