// Command tiers runs the tests of one tier, or a share of the drills. Its arguments are a go test command, to which it adds
// the packages and the pattern that select those tests. Without a command, it prints these. Package testlist describes how
// tests name their tiers.
//
//tier:long
package main

import (
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"github.com/berthdev/berth/cmd/internal/tools/testlist"
)

var (
	tier     = flag.String("tier", "basic", "the tier to run: basic, long or drill")
	packages = flag.String("packages", "./...", "the packages, separated by spaces")
	part     = flag.String("part", "", "run only this share of the drills, such as 3/8")
	only     = flag.String("only", "", "run only the drills that match this regular expression; subtests follow a slash")
	again    = flag.Bool("again", false, "also run the drills that have passed with this source")
	passes   = flag.String("passes", os.DevNull, "the file that records the outcomes of drills")
	logs     = flag.String("logs", ".cache/drills", "the directory for the output of drills")
	show     = flag.String("show", "packages", "what to print besides failures: packages, tests or output")
	save     = flag.String("events", os.DevNull, "the file for the output of go test -json")
)

func main() {
	flag.Parse()
	if err := run(flag.Args()); err != nil {
		fmt.Fprintln(os.Stderr, "tiers:", err)
		os.Exit(1)
	}
}

func run(command []string) error {
	all, err := testlist.Load(strings.Fields(*packages)...)
	if err != nil {
		return err
	}
	switch tier := testlist.Tier(*tier); tier {
	case testlist.Basic, testlist.Long:
		return runTier(command, tierRuns(all, tier))
	case testlist.Drill:
		return runDrills(command, all)
	default:
		return fmt.Errorf("there is no tier %q", tier)
	}
}

func runDrills(command []string, all []testlist.Test) error {
	pattern, subtests, _ := strings.Cut(*only, "/")
	drills, err := selectDrills(all, *part, pattern)
	if err != nil {
		return err
	}
	if len(command) == 0 {
		for _, drill := range drills {
			fmt.Println(drill.Name, drill.Takes)
		}
		fmt.Println("Together, they take about", estimate(drills))
		return nil
	}
	r := &drillRun{command: command, subtests: subtests, again: *again, record: record(*passes), logs: *logs, out: os.Stdout}
	return r.run(drills)
}

func runTier(command []string, runs [][]string) error {
	if len(command) == 0 {
		for _, arguments := range runs {
			fmt.Println(strings.Join(arguments, " "))
		}
		return nil
	}
	return executeAll(command, runs)
}

// executeAll continues after a failure.
func executeAll(command []string, runs [][]string) error {
	if err := os.MkdirAll(filepath.Dir(*save), 0o755); err != nil {
		return err
	}
	if info, err := os.Stat(*save); err == nil && info.Mode().IsRegular() {
		_ = os.Remove(*save) // After sudo make, it belongs to root. Any other problem makes the next call fail.
	}
	events, err := os.Create(*save)
	if err != nil {
		return err
	}
	shown := &progress{out: os.Stdout, show: *show}
	var failures []error
	for _, arguments := range runs {
		failures = append(failures, execute(command, arguments, nil, events, shown))
	}
	if len(shown.failed) > 0 {
		fmt.Printf("\nFailed:\n    %s\n", strings.Join(shown.failed, "\n    "))
	}
	return errors.Join(append(failures, events.Close())...)
}

// execute adds arguments to a go test command, in front of any -args, and runs it with further variables.
func execute(command, arguments, environment []string, events io.Writer, shown *progress) error {
	at := slices.Index(command, "-args")
	if at < 1 {
		at = len(command)
	}
	cmd := exec.Command(command[0], slices.Concat(command[1:at], []string{"-json"}, arguments, command[at:])...)
	cmd.Env = append(os.Environ(), environment...)
	cmd.Stderr = os.Stderr
	output, err := cmd.StdoutPipe()
	if err != nil {
		return err
	}
	if err := cmd.Start(); err != nil {
		return err
	}
	err = shown.follow(io.TeeReader(output, events))
	output.Close() // If the events cannot be saved, the command must not wait for a reader.
	return errors.Join(err, cmd.Wait())
}
