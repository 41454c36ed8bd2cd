package planview

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/view/display"
	"github.com/berthdev/berth/cmd/internal/view/phrase"
)

// Limits of the lists in a forecast. JSON has all entries.
const (
	mostAutoscaled = 10 // workloads whose maximum fits
	mostPreempted  = 20
)

// autoscaled prints the number of pods that the forecast assumes for each autoscaled workload, and whether its
// maximum fits.
func (p *printer) autoscaled(list []object.AutoscaleForecast) {
	for _, line := range p.autoscaledLines(list) {
		p.Line("Autoscaling: ", line)
	}
}

// autoscaledLines describes all workloads whose maximum does not fit, and then the first of the others.
func (p *printer) autoscaledLines(list []object.AutoscaleForecast) []string {
	var tight, fitting []string
	for _, x := range list {
		line := fmt.Sprintf("%s%s is assumed to have %s (min %d, max %d). ", x.Workload.Address(), p.namespace(x.Workload), phrase.Plural(x.Replicas, "pod"), x.Min, x.Max)
		if x.Replicas == 0 {
			line += "Without a pod, the apply cannot show whether it works. "
		}
		how := ""
		if x.ByPreemption > 0 {
			how = fmt.Sprintf(", %s by preemption", phrase.Plural(x.ByPreemption, "pod"))
		}
		if x.Fit < x.Max {
			tight = append(tight, line+p.Paint(display.Yellow, fitOf(x))+how+": "+x.Limit)
		} else {
			fitting = append(fitting, line+"The maximum fits"+how+".")
		}
	}
	if more := len(fitting) - mostAutoscaled; more > 1 {
		fitting = append(fitting[:mostAutoscaled], fmt.Sprintf("the maximum also fits for %d more workloads.", more))
	}
	return append(tight, fitting...)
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
	p.Line(p.Paint(display.Yellow, preemptedTitle(f)), ":")
	for _, line := range preemptedLines(f) {
		p.Line("  ", line)
	}
}

func preemptedTitle(f *object.Forecast) string {
	return phrase.Plural(f.Preemptions, "pod") + " will be preempted"
}

// preemptedLines describes the first victims, and counts the others.
func preemptedLines(f *object.Forecast) (out []string) {
	for _, x := range f.Preempted[:min(len(f.Preempted), mostPreempted)] {
		text := fmt.Sprintf("%s on %s (priority %d", podName(x.Pod), x.Node, x.Priority)
		if x.Stack != "" {
			text += ", stack " + x.Stack
		}
		if text += ") is preempted for " + x.For.Name; x.Waits {
			text += "; its workload then waits for capacity"
		} else if x.Delayed {
			text += "; its workload then waits until the apply has freed capacity"
		}
		out = append(out, text)
	}
	var others []string // workloads
	for _, x := range f.Preempted[len(out):] {
		others = append(others, x.Workload.Namespace+"/"+x.Workload.Address())
	}
	if more := len(others); more > 0 {
		slices.Sort(others)
		out = append(out, fmt.Sprintf("… and %s of %s", phrase.Plural(more, "more pod"), phrase.FirstNames(slices.Compact(others), mostPreempted)))
	}
	if hidden := f.UnnamedVictims(); hidden > 0 {
		out = append(out, phrase.Plural(hidden, "pod")+" that the author of the plan may not read")
	}
	return out
}

func podName(pod object.Ref) string { return pod.Namespace + "/" + pod.Name }

// BudgetAdvice says what to do about pods that a disruption budget keeps from moving.
const BudgetAdvice = "Lower the budget. More pods help only if they do not share a volume that has to move."

// IsBlocked reports whether a plan is for moving pods, and disruption budgets would keep it from ending, or it
// would cause an outage.
func IsBlocked(plan *object.Plan) bool {
	o := plan.Operation
	return o != nil && len(plan.Forecast.Blocked)+len(plan.Forecast.Outages) > 0 && (o.Name == object.OperationDrain || o.Name == object.OperationRebalance || o.Name == object.OperationMove)
}

// blocked prints the pods that disruption budgets keep from moving.
func (p *printer) blocked(list []object.Blocked) {
	for _, g := range blockedByWorkload(list) {
		p.Line()
		p.Line(p.Paint(display.Red, phrase.Verb(len(g.pods), "pod", "is", "are")+" blocked from moving"), ": ", phrase.Names(g.pods))
		p.Line("  ", phrase.Capital(g.reason), ". ", BudgetAdvice)
	}
}

// blockedGroup has the blocked pods of one workload.
type blockedGroup struct {
	workload object.Ref
	reason   string
	pods     []string
}

func blockedByWorkload(list []object.Blocked) (out []blockedGroup) {
	for _, x := range list {
		i := slices.IndexFunc(out, func(g blockedGroup) bool { return g.workload == x.Workload })
		if i < 0 {
			out, i = append(out, blockedGroup{workload: x.Workload, reason: x.Reason}), len(out)
		}
		out[i].pods = append(out[i].pods, podName(x.Pod))
	}
	return out
}

// BlockedFindings returns one finding for each workload whose disruption budget keeps pods from moving.
func BlockedFindings(list []object.Blocked, severity object.Severity) (out object.Diagnostics) {
	for _, g := range blockedByWorkload(list) {
		out = append(out, object.Diagnostic{Severity: severity, Summary: "A disruption budget keeps pods from moving", Address: g.workload.Address(),
			Detail: fmt.Sprintf("%s cannot move: %s. %s", phrase.Names(g.pods), g.reason, BudgetAdvice)})
	}
	return out
}

// scalingFindings returns the maximums that do not fit, the preempted and blocked pods, and the outages as findings.
func scalingFindings(plan *object.Plan) (out object.Diagnostics) {
	f := &plan.Forecast
	for _, x := range f.Autoscaled {
		if x.Fit < x.Max {
			out = append(out, object.Diagnostic{Severity: object.SeverityWarning, Summary: "The maximum number of pods does not fit", Detail: fitOf(x) + ": " + x.Limit, Address: x.Workload.Address()})
		}
	}
	if f.Preemptions > 0 {
		out = append(out, object.Diagnostic{Severity: object.SeverityWarning, Summary: preemptedTitle(f), Detail: strings.Join(preemptedLines(f), "\n")})
	}
	severity := object.SeverityWarning
	if IsBlocked(plan) {
		severity = object.SeverityError
	}
	return slices.Concat(out, BlockedFindings(f.Blocked, severity), outageFindings(plan))
}

// assumedPods returns autoscaledLines without colours.
func assumedPods(plan *object.Plan) []string {
	p := newPrinter(io.Discard, display.Options{})
	p.qualify = destinationOf(plan).qualify
	return p.autoscaledLines(plan.Forecast.Autoscaled)
}
