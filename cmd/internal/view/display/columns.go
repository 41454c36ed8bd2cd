package display

import (
	"io"
	"strings"
)

// Rows prints a table of strings. The first row is the heading.
func Rows(w io.Writer, rows [][]string, o Options) error {
	p := NewPrinter(w, o)
	p.Columns(rows)
	return p.Err()
}

// Columns prints rows, the first as a heading.
func (p *Printer) Columns(rows [][]string) { p.Aligned(rows, make([]int, len(rows[0])), true) }

// Aligned prints rows in columns with at least these widths, and raises the widths to those it used.
func (p *Printer) Aligned(rows [][]string, width []int, heading bool) {
	for _, r := range rows {
		for i := range r {
			r[i] = OneLine(r[i])
			width[i] = max(width[i], Cells(r[i]))
		}
	}
	for n, r := range rows {
		var b strings.Builder
		for i, c := range r {
			text := Pad(c, width[i])
			if n > 0 || !heading {
				text = p.Paint(StateColor(c), c) + text[len(c):]
			}
			b.WriteString(text)
			if i < len(r)-1 {
				b.WriteString("   ")
			}
		}
		s := strings.TrimRight(b.String(), " ")
		if n == 0 && heading {
			s = p.Paint(Bold, s)
		}
		p.Line(s)
	}
}

// StateColor returns the colour for a state, by its first word.
func StateColor(s string) Style {
	word, _, _ := strings.Cut(s, " ")
	switch strings.TrimSuffix(word, ",") {
	case "running", "ready", "stable", "healthy", "succeeded":
		return Green
	case "failed", "lost", "crash_loop", "image_not_found", "oom_killed", "unplaceable", "reverted", "not_ready", "unavailable":
		return Red
	case "pending", "starting", "stopping", "progressing", "reverting", "paused", "warning", "cordoned":
		return Yellow
	}
	return Plain
}
