package table

import (
	"encoding/json"
	"fmt"
	"io"
	"math"
	"strconv"
	"strings"
)

// Row is a piece of work with its figures.
type Row struct {
	Name    string   `json:"name"`
	Title   string   `json:"title"`
	Seconds float64  `json:"seconds"` // how long it took to measure the row
	Lines   []Line   `json:"lines"`
	Errors  []string `json:"errors,omitempty"`
}

// MarshalJSON adds the verdicts to the fields of the line.
func (l Line) MarshalJSON() ([]byte, error) {
	type fields Line
	return json.Marshal(struct {
		fields
		Verdict Verdict `json:"verdict,omitempty"`
		Worse   bool    `json:"worse_than_release,omitempty"`
	}{fields(l), l.Verdict(), l.Worse()})
}

// PrintHeader prints the names of the columns.
func PrintHeader(w io.Writer) {
	printCells(w, "WORK", "RELEASE", "THIS BUILD", "CHANGE", "PEER", "GOAL", "RESULT")
}

// Print prints the row.
func (r Row) Print(w io.Writer) {
	fmt.Fprintf(w, "\n%s: %s (measured in %.0f s)\n", r.Name, r.Title, r.Seconds)
	for _, l := range r.Lines {
		peer := l.Peer.Text(l.Unit)
		if l.PeerName != "" {
			peer = l.PeerName + ": " + peer
		}
		printCells(w, "  "+l.Work, l.Release.Text(l.Unit), l.Build.Text(l.Unit), l.changeText(), peer, l.goalText(), l.result())
	}
	for _, e := range r.Errors {
		fmt.Fprintf(w, "  error: %s\n", strings.ReplaceAll(strings.TrimSpace(e), "\n", "\n    "))
	}
}

// printCells uses fixed widths, because a row is printed before the later ones are known.
func printCells(w io.Writer, work, release, build, change, peer, goal, result string) {
	fmt.Fprintln(w, strings.TrimRight(fmt.Sprintf("%-44s  %-22s  %-22s  %-11s  %-23s  %-19s  %s", work, release, build, change, peer, goal, result), " "))
}

// Text formats the value with its unit.
func (v Value) Text(unit string) string {
	switch v.State {
	case Measured:
		return quantity(v.Number, unit)
	case Unfinished:
		return "unfinished: " + quantity(v.Number, unit)
	case MoreThan:
		return "more than " + quantity(v.Number, unit)
	case Failed:
		return "failed"
	case Skipped:
		return v.Reason
	}
	return "–"
}

// changeText returns the difference between this build and the release.
func (l Line) changeText() string {
	var text string
	if v := Ratio(l.Build, l.Release); v.State == Measured {
		text = fmt.Sprintf("%+.0f%%", 100*(v.Number-1))
	}
	if l.Worse() {
		text += " WORSE"
	}
	return strings.TrimSpace(text)
}

func (l Line) goalText() string {
	if l.Goal == nil {
		return ""
	}
	sign, unit := "≤ ", l.Unit
	if l.Goal.Higher {
		sign = "≥ "
	}
	if l.Goal.Of != "" {
		unit = "× " + string(l.Goal.Of)
	}
	return sign + quantity(l.Goal.Limit, unit)
}

// result returns the verdict, with the ratio if the goal is relative.
func (l Line) result() string {
	if l.Goal != nil && l.Goal.Of != "" {
		if n, known := l.compared(); known {
			return fmt.Sprintf("%s (%s)", l.Verdict(), quantity(n, "×"))
		}
	}
	return string(l.Verdict())
}

// quantity formats a number with three significant digits, or as a whole number if it has more.
func quantity(n float64, unit string) string {
	text := strconv.FormatFloat(n, 'g', 3, 64)
	if n >= 100 {
		text = Count(int(math.Round(n)))
	}
	return strings.TrimSpace(text + " " + unit)
}

// Count formats a number that is not negative, with commas between the thousands.
func Count(n int) string {
	if n < 1000 {
		return strconv.Itoa(n)
	}
	return fmt.Sprintf("%s,%03d", Count(n/1000), n%1000)
}
