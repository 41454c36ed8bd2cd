package scale

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"syscall"

	"github.com/berthdev/berth/cluster/clustertest/machine"
	"github.com/berthdev/berth/cmd/internal/tools/bench/lab"
	"github.com/berthdev/berth/cmd/internal/tools/bench/load"
	"github.com/berthdev/berth/cmd/internal/tools/bench/table"
)

// Options say what is measured.
type Options struct {
	Build       string   // the binary to measure
	Release     string   // the binary to compare it with; empty for none
	Newest      string   // replaces Release in the rows that compare with the newest release
	NewestNodes string   // the program that simulates nodes with the client of that release
	Rows        []string // empty for the default table
	Divide      int      // divides all sizes
	Rounds      int      // how often each row is measured
	Patience    float64  // multiplies all time limits
	Profiles    string   // the directory for the profiles of this build's masters; empty for none
}

// Report is the measured table.
type Report struct {
	Divide int         `json:"sizes_divided_by"`
	Rounds int         `json:"rounds"`
	Rows   []table.Row `json:"rows"`
}

// order is what the parent sends to the process in the network namespace.
type order struct {
	Options
	Privileged bool // the child cannot find that out, because it may be root of a user namespace
}

// rowsCommand is the argument of the child process that measures the rows.
const rowsCommand = "rows"

// Child returns the main function of the child process that Measure starts with these arguments, or nil if
// they are not those of a child.
func Child(args []string) func(io.Reader, io.Writer) error {
	if len(args) != 1 {
		return nil
	}
	return map[string]func(io.Reader, io.Writer) error{rowsCommand: serveRows, load.NodesCommand: load.ServeNodes}[args[0]]
}

// Measure prints the table row by row. After an error or an interrupt, the report has the complete rows.
func Measure(o Options, w io.Writer) (Report, error) {
	report := Report{Divide: o.Divide, Rounds: o.Rounds}
	if err := o.complete(); err != nil {
		return report, err
	}
	ctx, stop := untilInterrupted()
	defer stop()
	cmd := lab.Isolated(ctx, rowsCommand)
	input, err := json.Marshal(order{o, machine.Privileged()})
	if err != nil {
		return report, err
	}
	cmd.Stdin, cmd.Stderr = bytes.NewReader(input), os.Stderr
	output, err := cmd.StdoutPipe()
	if err != nil {
		return report, err
	}
	if err := cmd.Start(); err != nil {
		return report, fmt.Errorf("cannot create a network namespace, which needs root or user namespaces: %w", err)
	}
	o.printHeader(w)
	var failed []error
	for rows := json.NewDecoder(output); ; {
		var r table.Row
		if rows.Decode(&r) != nil {
			break
		}
		r.Print(w)
		if report.Rows = append(report.Rows, r); len(r.Errors) > 0 {
			failed = append(failed, fmt.Errorf("the row %s has errors", r.Name))
		}
	}
	err = cmd.Wait()
	return report, errors.Join(append(failed, cmp.Or(context.Cause(ctx), err))...)
}

// complete checks the options, and makes their paths absolute.
func (o *Options) complete() (err error) {
	if o.Rounds < 1 || o.Rounds%2 == 0 {
		return fmt.Errorf("ROUNDS must be a positive odd number, so that the median is one of the results; it is %d", o.Rounds)
	}
	if o.Divide < 1 || o.Patience <= 0 {
		return errors.New("-divide must be at least 1, and -patience must be greater than 0")
	}
	if o.Newest != "" && o.NewestNodes == "" {
		return errors.New("-newest needs -newest-nodes; make bench builds both programs")
	}
	if _, err := selectRows(o.Rows); err != nil {
		return err
	}
	for _, path := range []*string{&o.Build, &o.Release, &o.Newest, &o.NewestNodes, &o.Profiles} {
		if *path == "" {
			continue
		}
		if *path, err = filepath.Abs(*path); err != nil {
			return err
		}
		if path != &o.Profiles {
			if _, err := exec.LookPath(*path); err != nil {
				return err
			}
		}
	}
	return nil
}

func (o Options) printHeader(w io.Writer) {
	if o.Divide > 1 {
		fmt.Fprintf(w, "All sizes are divided by %d. The titles and the goals are those of the full sizes.\n", o.Divide)
	}
	if o.Rounds > 1 {
		fmt.Fprintf(w, "Each figure is the median of %d rounds.\n", o.Rounds)
	}
	if o.Profiles != "" {
		fmt.Fprintf(w, "The figures of this build include the cost of profiling. To read a profile: go tool pprof %s/CASE/m1.cpu.*\n", o.Profiles)
	}
	table.PrintHeader(w)
}

// untilInterrupted returns a context that ends with any signal that would otherwise end the process before it
// has cleaned up.
func untilInterrupted() (context.Context, context.CancelFunc) {
	return signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)
}

// serveRows is the process in the network namespace.
func serveRows(in io.Reader, out io.Writer) error {
	ctx, stop := untilInterrupted()
	defer stop()
	signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE) // the parent may have ended; a write then returns an error
	s := &session{placements: map[trialID]placement{}}
	if err := json.NewDecoder(in).Decode(&s.order); err != nil {
		return err
	}
	if err := lab.Enter(); err != nil {
		return err
	}
	selected, err := selectRows(s.Rows)
	if err != nil {
		return err
	}
	for _, r := range selected {
		measured := s.measure(ctx, r)
		if ctx.Err() != nil {
			return nil // the parent reports the interrupt
		}
		if err := json.NewEncoder(out).Encode(measured); err != nil {
			return err
		}
	}
	return nil
}
