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
	var runs [][]string
	switch tier := testlist.Tier(*tier); tier {
	case testlist.Basic, testlist.Long:
		runs = tierRuns(all, tier)
	case testlist.Drill:
		runs, err = drillRuns(all, *part, *only)
	default:
		err = fmt.Errorf("there is no tier %q", tier)
	}
	if err != nil {
		return err
	}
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
	events, err := os.Create(*save)
	if err != nil {
		return err
	}
	shown := &progress{out: os.Stdout, show: *show}
	var failures []error
	for _, arguments := range runs {
		failures = append(failures, execute(command, arguments, events, shown))
	}
	if strings.Contains(*only, "/") && !shown.ranSubtest {
		failures = append(failures, fmt.Errorf("no subtest matches %q", *only))
	}
	if len(shown.failed) > 0 {
		fmt.Printf("\nFailed:\n    %s\n", strings.Join(shown.failed, "\n    "))
	}
	return errors.Join(append(failures, events.Close())...)
}

// execute adds arguments to a go test command, in front of any -args, and runs it.
func execute(command, arguments []string, events io.Writer, shown *progress) error {
	at := slices.Index(command, "-args")
	if at < 1 {
		at = len(command)
	}
	cmd := exec.Command(command[0], slices.Concat(command[1:at], []string{"-json"}, arguments, command[at:])...)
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
