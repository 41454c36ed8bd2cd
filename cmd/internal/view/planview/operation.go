package planview

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/view/display"
	"github.com/berthdev/berth/cmd/internal/view/phrase"
)

// operation prints what an operation does, in the form of a rollout's forecast.
func (p *printer) operation(plan *object.Plan) {
	if plan.Operation.Name == object.OperationScheduling {
		p.schedulings(&plan.Forecast)
		return
	}
	if !plan.Operation.Idle() && !hasOnlyVerdicts(plan) {
		p.moves(plan)
	}
	p.outcome(plan)
}

// moves prints the steps of an operation by workload.
func (p *printer) moves(plan *object.Plan) {
	o, f := plan.Operation, &plan.Forecast
	p.Line()
	p.Line(p.Paint(display.Bold, phrase.OperationTitle(o)), ", forecast from the current state:")
	steps, name := stepsByWorkload(f), 0
	refs := slices.SortedFunc(maps.Keys(steps), object.Ref.Compare)
	for _, r := range refs {
		name = max(name, display.Cells(r.Address()+p.namespace(r)))
	}
	for _, r := range refs {
		starts, stops := countSteps(steps[r])
		p.Line()
		p.Line("  ", display.Pad(r.Address()+p.namespace(r), max(name, 18)), "  ", fmt.Sprintf("%s, %s", phrase.Verb(starts, "pod", "starts", "start"), phrase.Verb(stops, "pod", "stops", "stop")))
		p.timeline(steps[r], 6)
	}
	if len(refs) == 0 {
		p.Line()
		p.Line("  No pod moves.")
	}
}

// outcome prints the result of an operation.
func (p *printer) outcome(plan *object.Plan) {
	o, f := plan.Operation, &plan.Forecast
	if hasOnlyVerdicts(plan) {
		p.loss(plan)
		return
	}
	if o.Idle() && o.Name == object.OperationMove {
		p.inPlace(o)
		return
	}
	if o.Idle() {
		p.Line()
		p.Line(p.Paint(display.Bold, "Nothing to move."), " No pod can be moved that would spread its workload better, or relieve a node that is more than 5 points above the mean in cpu, memory or pods. Pods with a local volume stay on its node.")
		p.use(f.Use)
		return
	}
	p.volumeMoves(f.Moves)
	p.verdict(f, plan.Time)
	p.use(f.Use)
	if below := below(f.Lowest); len(below) > 0 {
		p.Line()
		p.Line(p.Paint(display.Yellow, "Below full readiness"), ": ", strings.Join(below, ", "))
	}
	if plan.Operation.Name == object.OperationDrain && len(f.Runs) > 0 {
		list := make([]string, len(f.Runs))
		for i, r := range f.Runs {
			list[i] = r.Pod.Namespace + "/" + r.Pod.Name
		}
		p.Line()
		p.Line(p.Paint(display.Yellow, "The drain waits for "+phrase.Plural(len(list), "pod")), " of running jobs, which it does not stop: ", phrase.Names(list))
	}
	tied := slices.DeleteFunc(slices.Clone(f.Stays), func(x object.Placement) bool { return x.Workload.IsZero() })
	alone := slices.DeleteFunc(slices.Clone(f.Stays), func(x object.Placement) bool { return !x.Workload.IsZero() })
	if len(tied) > 0 {
		p.Line()
		p.Line(p.Paint(display.Yellow, phrase.Plural(len(tied), "pod")+" would not be moved"), " because of local volumes: ", stayers(tied))
		if !o.MoveVolumes {
			p.Line("To move pods together with their volumes, add --move-volumes.")
		}
	}
	if len(alone) > 0 {
		p.Line()
		p.Line(p.Paint(display.Yellow, phrase.Plural(len(alone), "pod")+" would not be moved"), ", because no workload would create a replacement, or no node fits one: ", stayers(alone))
	}
	p.outages(f.Outages)
	if !o.Applicable() {
		p.Line()
		p.Line("This is only a forecast, and cannot be applied. The times of pods count from when the masters mark the nodes as lost.")
	}
	if plan.Loss != nil {
		p.loss(plan)
	} else {
		p.atRisk(plan) // masters of earlier releases give no verdicts
	}
}

func below(list []object.Availability) []string {
	var out []string
	in := phrase.WorkloadQualifier(list)
	for _, a := range list {
		if a = a.Serving(); a.Ready < a.Want {
			out = append(out, fmt.Sprintf("%s falls to %d/%d at +%s", in(a.Workload)+a.Workload.Address(), a.Ready, a.Want, phrase.Duration(a.At.D())))
		}
	}
	return out
}

func stayers(list []object.Placement) string {
	var out []string
	for _, x := range list {
		out = append(out, x.Pod.Namespace+"/"+x.Pod.Name)
	}
	return phrase.Names(out)
}
