// Command bench measures Berth: the Go benchmarks of the packages, the command line with ten
// thousand deployments and three masters, the revert of a release of three tiers, and backups.
// It prints a table of figures with their goals and saves them as JSON.
//
// It knows only the names of the benchmarks and the goals. Figures depend on the machine: compare
// only runs on the same one.
package main

import (
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"runtime"
	"strings"
	"text/tabwriter"
	"time"
)

// Figure is a measured value. Goal is an upper limit, or a lower limit if Higher is set; 0 means
// none.
type Figure struct {
	Name   string  `json:"name"`
	Value  float64 `json:"value"`
	Unit   string  `json:"unit"`
	Goal   float64 `json:"goal,omitempty"`
	Higher bool    `json:"higher_is_better,omitempty"`
}

func (f Figure) verdict() string {
	switch {
	case f.Goal == 0:
		return ""
	case f.Higher == (f.Value >= f.Goal):
		return "reached"
	}
	return "MISSED"
}

type report struct {
	Time    time.Time `json:"time"`
	Go      string    `json:"go"`
	CPUs    int       `json:"cpus"`
	Figures []Figure  `json:"figures"`
}

func main() {
	berth := flag.String("berth", "bin/berth", "the binary to measure")
	out := flag.String("o", "bench.json", "where to save the figures")
	only := flag.String("only", "", "go or cli: only that half; page: only the web page; literals, modules, stacks, revert, backup or convert: only that part of cli")
	var at place
	flag.StringVar(&at.name, "name", "bench", "name of the development clusters")
	flag.StringVar(&at.subnet, "subnet", "10.79.0.0/24", "their hosts' addresses")
	flag.StringVar(&at.pods, "pods", "10.80.0.0/16", "their pods' addresses")
	flag.StringVar(&at.services, "services", "10.81.0.0/16", "their services' addresses")
	flag.Parse()
	if err := measure(*berth, *out, *only, at); err != nil {
		fmt.Fprintln(os.Stderr, "bench:", err)
		os.Exit(1)
	}
}

func measure(berth, out, only string, at place) error {
	r := report{Time: time.Now().UTC(), Go: runtime.Version(), CPUs: runtime.NumCPU()}
	if only == "" || only == "go" || only == "page" {
		f, err := goBenchmarks(map[string]string{"page": "Page"}[only])
		if err != nil {
			return err
		}
		r.Figures = append(r.Figures, f...)
	}
	if only != "go" && only != "page" {
		f, err := commandLine(berth, strings.TrimPrefix(only, "cli"), at)
		if err != nil {
			return err
		}
		r.Figures = append(r.Figures, f...)
	}
	w := tabwriter.NewWriter(os.Stdout, 0, 0, 2, ' ', 0)
	fmt.Fprintln(w, "WHAT\tMEASURED\tGOAL\t")
	for _, f := range r.Figures {
		goal := ""
		if f.Goal != 0 {
			sign := "≤"
			if f.Higher {
				sign = "≥"
			}
			goal = fmt.Sprintf("%s %.4g %s", sign, f.Goal, f.Unit)
		}
		fmt.Fprintf(w, "%s\t%.4g %s\t%s\t%s\n", f.Name, f.Value, f.Unit, goal, f.verdict())
	}
	if err := w.Flush(); err != nil {
		return err
	}
	b, err := json.MarshalIndent(r, "", "  ")
	if err != nil {
		return err
	}
	return os.WriteFile(out, append(b, '\n'), 0o644)
}
