// Command comparison converts Kubernetes manifests, runs them on Berth, and compares what their containers observe
// with the recorded answers of Kubernetes. It can also record those answers again. It uses both systems through
// their command lines, and testdata/README.md describes its files.
//
//tier:long
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/berthdev/berth/cmd/internal/tools/comparison/box"
)

func main() {
	var err error
	if slices.Equal(os.Args[1:], []string{box.ServeCommand}) {
		err = box.Serve(playAll)
	} else {
		err = run()
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "comparison:", err)
		os.Exit(1)
	}
}

func run() error {
	var o order
	berth := flag.String("berth", "bin/berth", "the binary to compare")
	dir := flag.String("data", "cmd/internal/tools/comparison/testdata", "the directory of the cases and answers")
	only := flag.String("only", "", "run only the cases that match this regular expression")
	flag.BoolVar(&o.OnKubernetes, "record", false, "run the cases on Kubernetes, and record its answers")
	flag.IntVar(&o.Parallel, "parallel", 6, "how many cases run at once")
	flag.DurationVar(&o.StepLimit, "wait", 2*time.Minute, "the time limit of a step")
	flag.Parse()
	if o.Parallel < 1 {
		return errors.New("-parallel must be at least 1")
	}
	expected, err := readExpectations(*dir)
	if err != nil {
		return err
	}
	if o.Cases, err = readCases(*dir, *only); err != nil {
		return err
	}
	return box.Launch(*berth, func(ctx context.Context, launcher *box.Launcher) error {
		var results []result
		if err := launcher.Run(ctx, o, &results); err != nil {
			return err
		}
		if o.OnKubernetes {
			return expected.record(*dir, results)
		}
		return expected.check(os.Stdout, results)
	})
}
