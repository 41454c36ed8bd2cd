package planview

import (
	"io"
	"slices"
	"strings"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/view/display"
	"github.com/berthdev/berth/cmd/internal/view/phrase"
)

// failingWhole is how many unsuitable nodes, or groups of such nodes, are printed; JSON has all.
const failingWhole = 20

// bestWhole is how many of the best nodes are always printed.
const bestWhole = 3

// Explanation prints how the scheduler rated the nodes for a pod: the best with the parts of their
// scores, then why the others were rejected.
func Explanation(w io.Writer, e *object.Explanation, o display.Options) error {
	p := newPrinter(w, o)
	p.explanation(e)
	return p.Err()
}

func (p *printer) explanation(e *object.Explanation) {
	head := e.Pod.Namespace + "/" + e.Pod.Name
	if e.Asked != "" {
		head += ", at +" + phrase.Duration(e.At.D())
	}
	p.Line(p.Paint(display.Bold, head), ": ", e.Summary)
	p.Line()
	fit := 0
	for fit < len(e.Candidates) && e.Candidates[fit].Fits {
		fit++
	}
	failing := groupByReason(e.Candidates[fit:])
	name, score, more := 0, 0, 0
	printed := func(i int) bool { return i < bestWhole || len(e.Candidates[i].Parts) > 0 }
	for i, c := range e.Candidates[:fit] {
		if !printed(i) {
			more++
			continue
		}
		name, score = max(name, display.Cells(c.Node)), max(score, len(c.Score.String()))
	}
	for _, g := range failing[:min(len(failing), failingWhole)] {
		name = max(name, display.Cells(phrase.Names(g.nodes)))
	}
	for i, c := range e.Candidates[:fit] {
		if !printed(i) {
			continue
		}
		line := "  " + display.Pad(c.Node, name) + "  score " + display.Blanks(score-len(c.Score.String())) + c.Score.String()
		for i, x := range c.Parts {
			if i == 0 {
				line += "  = "
			} else {
				line += ", "
			}
			line += x.What + " " + x.Points.String()
			if x.Detail != "" {
				line += p.Paint(display.Dim, " ("+x.Detail+")")
			}
		}
		p.Line(line)
	}
	if more > 0 {
		p.Line("  ", p.Paint(display.Dim, "… "+phrase.Verb(more, "more node", "fits", "fit")+", the least with "+e.Candidates[fit-1].Score.String()+" …"))
	}
	for i, g := range failing {
		if i == failingWhole {
			rest := 0
			for _, g := range failing[i:] {
				rest += len(g.nodes)
			}
			p.Line("  ", p.Paint(display.Dim, "… "+phrase.Verb(rest, "more node", "does not fit", "do not fit")+"; --json shows all …"))
			break
		}
		p.Line("  ", display.Pad(phrase.Names(g.nodes), name), "  ", p.Paint(display.Red, "does not fit"), ": ", g.why)
	}
}

type failingNodes struct {
	nodes []string
	why   string
}

// groupByReason groups nodes by the reasons why they were rejected, in the order of their first
// nodes.
func groupByReason(list []object.Candidate) []failingNodes {
	var out []failingNodes
	at := map[string]int{}
	for _, c := range list {
		why := strings.Join(c.Fails, ", ")
		i, ok := at[why]
		if !ok {
			i = len(out)
			at[why] = i
			out = append(out, failingNodes{why: why})
		}
		out[i].nodes = append(out[i].nodes, c.Node)
	}
	return slices.Clip(out)
}
