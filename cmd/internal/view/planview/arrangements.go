package planview

import (
	"fmt"
	"slices"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/view/display"
	"github.com/berthdev/berth/cmd/internal/view/phrase"
)

// arrangements prints how pods lie now, and how they would by other weights of the scheduler.
func (p *printer) arrangements(list []object.Arrangement) {
	if len(list) == 0 {
		return
	}
	p.Line()
	rows := [][]string{{"", "nodes in use", "fullest node", "would move", "in one zone"}}
	for i := range list {
		a := &list[i]
		moves := phrase.Plural(a.Moves, "pod")
		if a.By == object.ArrangedNow {
			moves = "-"
		}
		what, most := "cpu", a.Fullest.After.CPU
		if a.Fullest.After.Memory > most {
			what, most = "memory", a.Fullest.After.Memory
		}
		rows = append(rows, []string{arrangementName(a), fmt.Sprintf("%d of %d", a.Nodes, a.Of), fmt.Sprintf("%s, %s %d%%", a.Fullest.Node, what, most), moves, phrase.Plural(len(a.OneZone), "workload")})
	}
	p.table(rows)
	if slices.ContainsFunc(list, func(a object.Arrangement) bool { return len(a.Empty)+a.Unplaced+len(a.OneZone) > 0 }) {
		p.Line()
	}
	for i := range list {
		a := &list[i]
		if len(a.Empty) > 0 {
			p.Line("Without pods ", arrangementWhen(a), ": ", phrase.Names(a.Empty))
		}
		if a.Unplaced > 0 {
			p.Line(p.Paint(display.Yellow, phrase.Plural(a.Unplaced, "pod")+" would fit on no node "+arrangementWhen(a)), ": the other pods leave too little capacity.")
		}
	}
	for i := range list {
		a := &list[i]
		if len(a.OneZone) == 0 {
			continue
		}
		var parts []string
		for _, g := range a.OneZone {
			parts = append(parts, fmt.Sprintf("%s/%s (%s in %s)", g.Workload.Namespace, g.Workload.Name, phrase.Plural(g.Pods, "pod"), g.Zone))
		}
		p.Line("In one zone ", arrangementWhen(a), ": ", phrase.Names(parts))
	}
}

func arrangementName(a *object.Arrangement) string {
	if a.By == "plan" {
		return "new weights"
	}
	return a.By
}

func arrangementWhen(a *object.Arrangement) string {
	if a.By == object.ArrangedNow {
		return "now"
	}
	return "with " + arrangementName(a)
}

// schedulings prints what other weights of the scheduler would do.
func (p *printer) schedulings(f *object.Forecast) {
	p.Line()
	p.Line(p.Paint(display.Bold, "If the existing pods were rescheduled"), " with different scheduler weights:")
	p.arrangements(f.Arrangements)
	p.Line()
	p.Line(display.Wrap("This is only a comparison: no pod moves. A scheduling block sets the weights for new pods.", p.Width))
}
