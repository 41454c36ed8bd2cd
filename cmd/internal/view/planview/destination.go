package planview

import (
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/view/display"
	"github.com/berthdev/berth/cmd/internal/view/phrase"
)

// destination is where a plan applies. Every format of a plan shows it.
type destination struct {
	id          string // of the cluster; empty in berth test
	context     object.ClusterContext
	stacks      []string
	environment string
	changed     []string // the namespaces of what the plan changes
	home        string   // the namespace of the configuration, if there is one
	qualify     bool     // some object is not in the one obvious namespace
}

// mostPlaces is how many stacks, and how many namespaces, the head of a plan names.
const mostPlaces = 8

func destinationOf(plan *object.Plan) destination {
	d := destination{id: plan.Cluster, context: plan.Context, stacks: plan.Stacks(), home: plan.Source.Namespace, environment: plan.Release.Environment}
	if d.environment != "" && plan.Empty() {
		d.stacks = plan.Unchanged
	}
	namespaces := namespacesOf(plan.Changes)
	if plan.Operation != nil {
		d.stacks = plan.OperationStacks
		for _, r := range plan.Operation.On {
			namespaces[r.Namespace] = true
		}
		for i := range plan.Operation.Moves {
			namespaces[plan.Operation.Moves[i].Volume.Namespace] = true
		}
		for i := range plan.Forecast.Steps {
			namespaces[plan.Forecast.Steps[i].Workload.Namespace] = true
		}
		for _, x := range plan.Forecast.Lowest {
			namespaces[x.Workload.Namespace] = true
		}
		delete(namespaces, "")
	}
	d.changed = slices.Sorted(maps.Keys(namespaces))
	d.qualify = len(d.changed) > 1 || len(d.changed) == 1 && d.home != "" && d.changed[0] != d.home
	return d
}

// namespacesOf returns the namespaces of the changed objects.
func namespacesOf(changes []object.PlannedChange) map[string]bool {
	out := map[string]bool{}
	for i := range changes {
		out[changes[i].Ref.Namespace] = true
	}
	delete(out, "")
	return out
}

// destinationRow is the cluster, the stacks or the namespaces of a plan.
type destinationRow struct{ name, text string }

// rows returns what is known of the destination. quote formats each name.
func (d destination) rows(quote func(string) string) []destinationRow {
	var out []destinationRow
	if d.id != "" {
		out = append(out, destinationRow{"Cluster", d.cluster(quote)})
	}
	add := func(name string, list []string) {
		quoted := make([]string, len(list))
		for i, x := range list {
			quoted[i] = quote(x)
		}
		if len(list) > 1 {
			name += "s"
		}
		if len(list) > 0 {
			out = append(out, destinationRow{name, phrase.FirstNames(quoted, mostPlaces)})
		}
	}
	add("Environment", strings.Fields(d.environment))
	add("Stack", d.stacks)
	if len(d.changed) == 0 && d.home != "" {
		add("Namespace", []string{d.home})
	}
	add("Namespace", d.changed)
	return out
}

// cluster returns "prod (10.0.0.11:7400, id 5f2c…)", or as much of it as is known.
func (d destination) cluster(quote func(string) string) string {
	var parts []string
	for _, x := range []string{d.context.Name, d.context.Address} {
		if x != "" {
			parts = append(parts, quote(brief(x, mostName)))
		}
	}
	parts = append(parts, "id "+quote(d.id))
	if len(parts) == 1 {
		return parts[0]
	}
	return parts[0] + " (" + strings.Join(parts[1:], ", ") + ")"
}

// sentence returns the destination in one line.
func (d destination) sentence(quote func(string) string) string {
	var parts []string
	for _, x := range d.rows(quote) {
		parts = append(parts, x.name+": "+x.text+".")
	}
	return strings.Join(parts, " ")
}

// DestinationSentence returns the cluster, stacks and namespaces of a plan in one line.
func DestinationSentence(plan *object.Plan) string {
	return destinationOf(plan).sentence(display.OneLine)
}

// Destination prints the cluster, stacks and namespaces of a plan, as the head of its text does.
func Destination(w io.Writer, plan *object.Plan, o display.Options) error {
	p := newPrinter(w, o)
	p.destination(destinationOf(plan))
	return p.Err()
}

func (p *printer) destination(d destination) {
	rows, width := d.rows(display.OneLine), 0
	for _, x := range rows {
		width = max(width, len(x.name)+1)
	}
	if len(rows) > 0 {
		p.Line()
	}
	for _, x := range rows {
		p.Line(display.Pad(x.name+":", width), " ", p.Paint(display.Bold, x.text))
	}
}

// namespace returns " (in namespace prod)", to follow the address of an object, or "" if its
// namespace is obvious.
func (p *printer) namespace(r object.Ref) string {
	if !p.qualify || r.Namespace == "" {
		return ""
	}
	return " (in namespace " + r.Namespace + ")"
}

// namespaceLine prints the namespace of an object below the heading of its change, unless it is obvious.
func (p *printer) namespaceLine(r object.Ref) {
	if in := p.namespace(r); in != "" {
		p.remark(strings.TrimSpace(in))
	}
}
