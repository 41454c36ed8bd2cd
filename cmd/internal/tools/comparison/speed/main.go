// Command speed measures Berth beside Kubernetes, with default and with raised rate limits, and beside bare
// containerd and runc. The systems take turns, each in a new box. Both orchestrators get the same manifests, whose
// conversion is not timed. The command prints a table in Markdown, and its progress on standard error.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/berthdev/berth/cmd/internal/tools/bench/load"
	"github.com/berthdev/berth/cmd/internal/tools/comparison/box"
)

// These are the systems, in the order of the table's columns.
const (
	berth      = "berth"
	kubernetes = "kubernetes"
	tuned      = "tuned"
	ctr        = "ctr"
	runc       = "runc"
)

var allSystems = []string{berth, kubernetes, tuned, ctr, runc}

type options struct {
	systems, rows  []string
	repeated       []string // The rounds after the first measure only these rows.
	rounds, divide int
}

func main() {
	var err error
	switch strings.Join(os.Args[1:], " ") {
	case box.ServeCommand:
		err = box.Serve(measure)
	case load.NodesCommand:
		err = load.ServeNodes(os.Stdin, os.Stdout)
	default:
		err = run()
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "speed:", err)
		os.Exit(1)
	}
}

func run() error {
	var o options
	binary := flag.String("berth", "bin/berth", "the binary to measure")
	selectionFlag(&o.systems, "systems", "the systems to measure", allSystems)
	selectionFlag(&o.rows, "rows", "the rows to measure", rowNames())
	selectionFlag(&o.repeated, "repeat", "the rows to measure again after the first round", rowNames())
	flag.IntVar(&o.rounds, "rounds", 1, "measure this often, and print the medians")
	flag.IntVar(&o.divide, "divide", 1, "divide all sizes by this number")
	flag.Parse()
	if o.rounds < 1 || o.divide < 1 {
		return errors.New("-rounds and -divide must be at least 1")
	}
	return box.Launch(*binary, o.measureRounds)
}

// selectionFlag defines a flag for a list with commas. An empty list selects all names.
func selectionFlag(selected *[]string, name, usage string, all []string) {
	*selected = all
	flag.Func(name, usage+"; default: "+strings.Join(all, ","), func(list string) error {
		if list != "" {
			*selected = strings.Split(list, ",")
		}
		for _, name := range *selected {
			if !slices.Contains(all, name) {
				return fmt.Errorf("%q is not one of %s", name, strings.Join(all, ", "))
			}
		}
		return nil
	})
}

// measureRounds also prints the table after a failure or an interrupt.
func (o options) measureRounds(ctx context.Context, launcher *box.Launcher) error {
	r := report{options: o, began: time.Now(), cells: map[cell][]figure{}}
	defer r.print(os.Stdout)
	var errs []error
	for round := range o.rounds {
		for _, work := range o.orders(round) {
			fmt.Fprintf(os.Stderr, "Round %d after %.0f s: %s %s\n", round+1, time.Since(r.began).Seconds(), work.System, work.Rows)
			var figures []figure
			if err := launcher.Run(ctx, work, &figures); err != nil {
				errs = append(errs, fmt.Errorf("%s in round %d: %w", work.System, round+1, err))
			}
			r.add(work.System, figures)
			if ctx.Err() != nil {
				return errors.Join(errs...)
			}
		}
	}
	return errors.Join(errs...)
}

// orders divides a round among boxes. Every other round reverses the systems, so that none is always first.
func (o options) orders(round int) []order {
	systems := slices.Clone(o.systems)
	if round%2 == 1 {
		slices.Reverse(systems)
	}
	var shared, separate []order
	for _, system := range systems {
		var names []string
		for _, r := range rows {
			selected := slices.Contains(o.rows, r.name) && (round == 0 || slices.Contains(o.repeated, r.name))
			if !selected || !slices.Contains(r.systems, system) {
				continue
			}
			if r.ownCluster {
				separate = append(separate, order{System: system, Rows: []string{r.name}, Divide: o.divide})
			} else {
				names = append(names, r.name)
			}
		}
		if len(names) > 0 {
			shared = append(shared, order{System: system, Rows: names, Divide: o.divide, WithNode: true})
		}
	}
	return append(shared, separate...)
}
