package machineview

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/berthdev/berth/cmd/internal/machines"
	"github.com/berthdev/berth/cmd/internal/view/display"
	"github.com/berthdev/berth/cmd/internal/view/phrase"
)

// Print prints the steps of a plan and its summary. The caller prints the warnings and refusals.
func Print(w io.Writer, plan *machines.Plan, o display.Options) error {
	p := display.NewPrinter(w, o)
	cluster := "a new one"
	if plan.ClusterID != "" {
		cluster = "id " + display.OneLine(plan.ClusterID)
	}
	p.Line()
	p.Line("Cluster:  ", p.Paint(display.Bold, cluster))
	p.Line("Machines: ", p.Paint(display.Bold, fmt.Sprintf("%d, version %s", plan.Machines, display.OneLine(plan.Version))))
	p.Line()
	printSteps(p, plan, "  ")
	style := display.Bold
	if plan.Empty() && len(plan.Unreachable) == 0 {
		style = display.Green.Bold()
	}
	p.Line(p.Paint(style, display.Wrap(Summary(plan), p.Width)))
	return p.Err()
}

func printSteps(p *display.Printer, plan *machines.Plan, indent string) {
	paragraph := func(text string) {
		p.Line(display.Wrap(display.OneLine(text), p.Width))
		p.Line()
	}
	if len(plan.Steps) > 0 {
		paragraph("Berth will perform the following steps, one machine at a time:")
		printEntries(p, entriesOf(plan.Steps), indent)
	}
	if slices.ContainsFunc(plan.Steps, func(s machines.Step) bool { return s.After == machines.GateAll }) {
		paragraph("Before and after each disruptive step, the apply waits for the masters, nodes and workloads to be healthy.")
	}
	if len(plan.Deferred) > 0 {
		paragraph("These steps are deferred until Berth can reach " + phrase.Names(plan.Unreachable) + ":")
		printEntries(p, entriesOf(plan.Deferred), indent)
	}
	if plan.Partial {
		paragraph("Further changes can be planned once the masters have a leader.")
	}
	if plan.OpenPorts && len(plan.Refusals) == 0 {
		paragraph(openPortsAdvice)
	}
}

var symbolStyles = map[string]display.Style{"+": display.Green, "~": display.Yellow, "-": display.Red}

func printEntries(p *display.Printer, entries []entry, indent string) {
	below := indent + "    "
	wrap := func(text string) string {
		return strings.ReplaceAll(display.Wrap(display.OneLine(text), p.Width-len(below)), "\n", "\n"+below)
	}
	for _, e := range entries {
		p.Line(indent, p.Paint(symbolStyles[e.symbol], e.symbol), " ", p.Paint(display.Bold, wrap(e.title())))
		if len(e.machines) > mostNames {
			p.Line(below, p.Paint(display.Dim, wrap(strings.Join(e.machines, ", "))))
		}
		for _, n := range e.notes {
			p.Line(below, p.Paint(n.style, wrap(n.text)))
		}
	}
	p.Line()
}

// counts are numbers of machines. One that loses a role and gains one counts as removed and added.
type counts struct {
	Add    int `json:"add"`
	Change int `json:"change"`
	Remove int `json:"remove"`
}

func count(plan *machines.Plan) counts {
	added, removed, touched := map[string]bool{}, map[string]bool{}, map[string]bool{}
	for _, s := range plan.Steps {
		touched[s.Machine] = true
		switch s.Kind {
		case machines.StepCreate, machines.StepJoin, machines.StepRecover:
			added[s.Machine] = true
		case machines.StepRemove:
			removed[s.Machine] = true
		}
	}
	c := counts{Add: len(added), Remove: len(removed)}
	for name := range touched {
		if name != "" && !added[name] && !removed[name] {
			c.Change++
		}
	}
	return c
}

// Summary returns "Plan: 1 to add, 2 to change, 0 to remove.", followed by what a reviewer must not miss.
func Summary(plan *machines.Plan) string {
	switch {
	case len(plan.Refusals) > 0:
		return "There is no plan, and nothing was changed."
	case plan.Empty() && len(plan.Unreachable) > 0:
		return "No changes, but " + display.OneLine(phrase.Names(plan.Unreachable)) + " could not be checked."
	case plan.Empty():
		return "No changes. Your machines match the configuration."
	}
	c := count(plan)
	text := fmt.Sprintf("Plan: %d to add, %d to change, %d to remove.", c.Add, c.Change, c.Remove)
	if slices.ContainsFunc(plan.Steps, func(s machines.Step) bool { return s.Kind == machines.StepRemove && len(s.Volumes) > 0 }) {
		text += " Data on lost disks is given up."
	}
	if plan.Outage() {
		text += " Clients will see a pause."
	}
	if slices.ContainsFunc(plan.Steps, func(s machines.Step) bool { return s.RaisesFormat }) {
		text += " The upgrade is irreversible."
	}
	if len(plan.Deferred) > 0 {
		text += " Other steps are deferred."
	}
	return text
}
