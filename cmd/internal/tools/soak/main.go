// Command soak runs all random tests with fresh seeds for a given time; make soak calls it. It
// finds the tests in the source: they are those that take their seeds from rapid or from package
// seeds. The simulation of the whole system gets half of the time, and the others share the rest.
//
//tier:long
package main

import (
	"context"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"regexp"
	"runtime"
	"slices"
	"time"
)

func main() {
	limit := flag.Duration("time", 10*time.Minute, "start tests for this long, after they are built")
	only := flag.String("only", "", "run the tests that match this regular expression, which sees ./PACKAGE.TEST")
	workers := flag.Int("parallel", runtime.GOMAXPROCS(0), "run this many tests at once")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	err := soak(ctx, *only, *limit, max(1, *workers))
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "soak:", err)
		os.Exit(1)
	}
}

func soak(ctx context.Context, only string, limit time.Duration, workers int) error {
	pattern, err := regexp.Compile(only)
	if err != nil {
		return fmt.Errorf("-only: %w", err)
	}
	tests, err := find(".")
	if err != nil {
		return err
	}
	if tests = slices.DeleteFunc(tests, func(t *test) bool { return !pattern.MatchString(t.pkg + "." + t.name) }); len(tests) == 0 {
		return fmt.Errorf("no random test matches %q", only)
	}
	dir, err := os.MkdirTemp("", "berth-soak-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	fmt.Printf("Building %d random tests, which then run for %s.\n", len(tests), limit)
	if err := compile(ctx, tests, dir); err != nil {
		return err
	}
	runAll(ctx, tests, limit, workers, os.Stdout)
	return report(tests, os.Stdout)
}
