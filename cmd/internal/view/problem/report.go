package problem

import (
	"io"
	"slices"
	"strings"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/view/display"
	"github.com/berthdev/berth/cmd/internal/view/phrase"
)

// The severities of problems.
const (
	Critical = "critical" // something is unavailable
	Warning  = "warning"  // something fails or is about to
	Info     = "info"     // something waits for a decision, was done on purpose or is over
)

// Severity returns how serious the problem is.
func (t *Problem) Severity() string {
	switch {
	case t.Health != Failing:
		return Info
	case t.Rank == rankOutage:
		return Critical
	}
	return Warning
}

// Report is a problem in the JSON of berth status and of notifications.
type Report struct {
	Key          string     `json:"key"`
	Severity     string     `json:"severity"`
	Title        string     `json:"title"`
	Object       object.Ref `json:"object,omitzero"`
	Since        time.Time  `json:"since,omitzero"`
	Consequences []string   `json:"consequences,omitempty"`
	Commands     []Way      `json:"commands,omitempty"`
	Detail       string     `json:"detail,omitempty"` // only in berth status
}

// Report returns the parts of the problem that quote no program and no configuration.
func (t *Problem) Report() Report {
	r := Report{Key: t.Key, Severity: t.Severity(), Title: t.Title, Object: t.About, Commands: slices.Clone(t.Ways)}
	if t.At > 0 {
		r.Since = time.UnixMilli(t.At).UTC()
	}
	if t.Harm != "" {
		r.Consequences = []string{t.Harm}
	}
	r.Consequences = append(r.Consequences, t.Consequences...)
	if t.Look != "" {
		r.Commands = append(r.Commands, Way{"See more", t.Look})
	}
	return r
}

// Print writes problems for a terminal.
func Print(w io.Writer, list []Problem, o display.Options) error {
	colors := map[string]display.Style{Critical: display.Red, Warning: display.Yellow}
	p := display.NewPrinter(w, o)
	for i := range list {
		t := &list[i]
		r := t.Report()
		heading := o.Paint(colors[r.Severity].Bold(), phrase.Capital(r.Severity)+":") + " " + t.Title
		if t.Since != "" {
			heading += " (" + t.Since + ")"
		}
		p.Line(heading)
		for _, line := range slices.Concat(r.Consequences, strings.Split(t.Why, "\n"), []string{t.Changed}, t.Fields) {
			if line != "" {
				p.Line("  ", line)
			}
		}
		p.Log(t.Log)
		for _, c := range r.Commands {
			p.Line("  ", c.Does, ": ", c.Command)
		}
		p.Line()
	}
	return p.Err()
}
