package main

import (
	"fmt"
	"io"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/berthdev/berth/cmd/internal/tools/bench/table"
)

var titles = map[string]string{berth: "Berth", kubernetes: "Kubernetes", tuned: "Kubernetes, raised limits", ctr: "containerd", runc: "runc"}

type cell struct{ work, system string }

// report has the figures of all rounds.
type report struct {
	options
	began time.Time
	works []string
	cells map[cell][]figure
}

func (r *report) add(system string, figures []figure) {
	for _, f := range figures {
		if !slices.Contains(r.works, f.Work) {
			r.works = append(r.works, f.Work)
		}
		at := cell{f.Work, system}
		r.cells[at] = append(r.cells[at], f)
	}
}

// medians combines the rounds of a cell. A cell that was not measured has one empty value.
func (r *report) medians(at cell) figure {
	rounds := r.cells[at]
	if len(rounds) == 0 {
		return figure{Values: []quantity{{}}}
	}
	var combined figure
	for i := range rounds[0].Values {
		var values []quantity
		for _, f := range rounds {
			values = append(values, f.Values[i])
		}
		combined.Values = append(combined.Values, median(values))
	}
	return combined
}

func (r *report) print(w io.Writer) {
	header := []string{"Work"}
	for _, system := range r.systems {
		header = append(header, titles[system])
	}
	printHeader(w, append(header, "Rounds")...)
	for _, work := range r.works {
		texts, fewestRounds := []string{work}, r.rounds
		for _, system := range r.systems {
			at := cell{work, system}
			texts = append(texts, r.medians(at).text())
			if rounds := len(r.cells[at]); rounds > 0 {
				fewestRounds = min(fewestRounds, rounds)
			}
		}
		printLine(w, append(texts, strconv.Itoa(fewestRounds))...)
	}
	printHeader(w, "Goal", "Measured", "Result")
	r.printGoal(w, "Idle memory is at most 1/8 of Kubernetes'", cell{idleWork + usageValues, kubernetes}, 1.0/8)
	r.printGoal(w, readyWork(manyPods)+" takes at most 1.1 × as long as on containerd", cell{readyWork(manyPods), ctr}, 1.1)
	fmt.Fprintf(w, "\nThe figures are medians. Each system shared %d CPUs with its pods and clients. The run took %s.\n",
		runtime.NumCPU(), time.Since(r.began).Round(time.Second))
}

// printGoal compares Berth with a multiple of the cell of a peer.
func (r *report) printGoal(w io.Writer, title string, peer cell, limit float64) {
	line := table.Line{
		Build: r.medians(cell{peer.work, berth}).Values[0].Value,
		Peer:  r.medians(peer).Values[0].Value,
		Goal:  &table.Goal{Limit: limit, Of: table.OfPeer},
	}
	printLine(w, title, table.Ratio(line.Build, line.Peer).Text("×"), string(line.Verdict()))
}

func printHeader(w io.Writer, titles ...string) {
	fmt.Fprintln(w)
	printLine(w, titles...)
	fmt.Fprintln(w, "|"+strings.Repeat("---|", len(titles)))
}

func printLine(w io.Writer, texts ...string) {
	fmt.Fprintln(w, "|", strings.Join(texts, " | "), "|")
}
