package planview

import (
	"cmp"
	"strings"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/view/display"
	"github.com/berthdev/berth/cmd/internal/view/phrase"
)

// inPlace prints that the volume of a move is where it was asked to go.
func (p *printer) inPlace(o *object.Operation) {
	var facts []string
	if o.To != "" {
		facts = append(facts, "is on "+o.To)
	}
	if o.Class != "" {
		facts = append(facts, "has the class "+o.Class)
	}
	for _, on := range o.On {
		p.Line()
		p.Line(p.Paint(display.Bold, "Nothing to move."), " ", on.Address(), " ", strings.Join(facts, " and "), " already.")
	}
}

// volumeMoves prints the volumes that an operation moves, with their sizes and the expected times.
func (p *printer) volumeMoves(moves []object.MoveForecast) {
	if len(moves) == 0 {
		return
	}
	rows := [][]string{{"  VOLUME", "FROM", "TO", "DATA", "COPY", "PAUSE"}}
	for _, m := range moves {
		to, pause := cmp.Or(m.To, "network storage"), "none"
		if m.Class != "" {
			to += ", class " + m.Class
		}
		if m.Problem != "" {
			pause = "unknown"
		} else if m.Pause > 0 {
			pause = "about " + phrase.RoundUp(m.Pause.D())
		}
		rows = append(rows, []string{"  " + m.Volume.Namespace + "/" + m.Volume.Name, cmp.Or(m.From, "network storage"), to, m.Size.Human(), "about " + phrase.RoundUp(m.Copy.D()), pause})
	}
	p.Line()
	p.Line(p.Paint(display.Bold, phrase.Verb(len(moves), "volume", "moves", "move")), ". Pods run during the copy, and are stopped for the pause. The times assume 1 Gbit/s.")
	p.Columns(rows)
}
