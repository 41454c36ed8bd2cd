package main

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"sync"
	"text/tabwriter"
	"time"
)

const (
	// simulation is the package whose tests get half of the time.
	simulation = "./cmd/internal/e2e/simulation"
	// patience is the time after which a run counts as hung.
	patience = 15 * time.Minute
)

// test is a random test with the results of its runs.
type test struct {
	dir, pkg, name string
	binary         string

	runs    int
	running int
	spent   time.Duration
	skipped bool
	repeat  string // the command that repeats its failure
}

// compile writes the test binary of each package to a directory.
func compile(ctx context.Context, tests []*test, dir string) error {
	binaries := map[string]string{}
	for _, t := range tests {
		if binaries[t.pkg] == "" {
			binaries[t.pkg] = filepath.Join(dir, strconv.Itoa(len(binaries))+".test")
			cmd := exec.CommandContext(ctx, "go", "test", "-c", "-vet=off", "-o", binaries[t.pkg])
			cmd.Dir = t.dir
			if out, err := cmd.CombinedOutput(); err != nil {
				return fmt.Errorf("cannot build the tests of %s: %w\n%s", t.pkg, err, out)
			}
		}
		t.binary = binaries[t.pkg]
	}
	return nil
}

// runAll starts tests until the time is over, and lets those that are running finish. A test that
// has failed is not started again.
func runAll(ctx context.Context, tests []*test, limit time.Duration, workers int, out io.Writer) {
	rand.Shuffle(len(tests), func(i, j int) { tests[i], tests[j] = tests[j], tests[i] }) // a short soak reaches only some
	end := time.Now().Add(limit)
	var mu sync.Mutex
	var group sync.WaitGroup
	for range workers {
		group.Go(func() {
			mu.Lock()
			defer mu.Unlock()
			for t := next(tests); t != nil && time.Now().Before(end) && ctx.Err() == nil; t = next(tests) {
				t.running++
				mu.Unlock()
				seed, began := strconv.FormatUint(1e11+rand.Uint64N(9e11), 10), time.Now() // beyond all fixed seeds
				log, err := t.run(ctx, seed)
				mu.Lock()
				t.running--
				if ctx.Err() == nil {
					t.record(seed, time.Since(began), log, err, out)
				}
			}
		})
	}
	group.Wait()
}

// next returns the test whose turn it is, or nil if none is left: the simulation and the other
// tests get the same time, and so do the tests within each of the two groups.
func next(tests []*test) *test {
	spent, least := map[bool]time.Duration{}, map[bool]*test{}
	for _, t := range tests {
		group := t.pkg == simulation
		spent[group] += t.charged()
		if t.repeat == "" && !t.skipped && (least[group] == nil || t.charged() < least[group].charged()) {
			least[group] = t
		}
	}
	if least[true] != nil && (least[false] == nil || spent[true] <= spent[false]) {
		return least[true]
	}
	return least[false]
}

// charged returns the time that a test has had, with an estimate for the runs in progress.
func (t *test) charged() time.Duration {
	each := time.Minute
	if t.runs > 0 {
		each = t.spent / time.Duration(t.runs)
	}
	return t.spent + time.Duration(t.running)*each
}

func (t *test) run(ctx context.Context, seed string) ([]byte, error) {
	cmd := exec.CommandContext(ctx, t.binary, "-test.run=^"+t.name+"$", "-test.v", "-test.timeout="+patience.String(), "-rapid.seed="+seed, "-rapid.nofailfile")
	cmd.Dir = t.dir
	return cmd.CombinedOutput()
}

// failedSeed finds the seed of the failed case in what rapid and package seeds print.
var failedSeed = regexp.MustCompile(`specify .*-rapid\.seed=(\d+)`)

// record notes the result of a run that began with a seed, and prints the log of a failure.
func (t *test) record(seed string, took time.Duration, log []byte, err error, out io.Writer) {
	t.runs++
	t.spent += took
	if err == nil {
		t.skipped = !bytes.Contains(log, []byte("--- PASS: "+t.name+" "))
		return
	}
	if m := failedSeed.FindSubmatch(log); m != nil {
		seed = string(m[1])
	}
	t.repeat = fmt.Sprintf("go test %s -run '^%s$' -rapid.seed=%s", t.pkg, t.name, seed)
	fmt.Fprintf(out, "%s\n%s failed (%v). To repeat it:\n  %s\n\n", log, t.name, err, t.repeat)
}

// report prints how often the tests have run, and returns an error if one has failed.
func report(tests []*test, out io.Writer) error {
	table := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "PACKAGE\tTEST\tRUNS\tTIME\tRESULT")
	slices.SortFunc(tests, func(a, b *test) int { return cmp.Or(cmp.Compare(a.pkg, b.pkg), cmp.Compare(a.name, b.name)) })
	failures, passed := "", false
	for _, t := range tests {
		result := "passed"
		switch {
		case t.repeat != "":
			result, failures = "FAILED", failures+"\n  "+t.repeat
		case t.skipped:
			result = "skipped"
		case t.runs == 0:
			result = "not reached"
		default:
			passed = true
		}
		fmt.Fprintf(table, "%s\t%s\t%d\t%s\t%s\n", t.pkg, t.name, t.runs, t.spent.Round(time.Second/10), result)
	}
	switch err := table.Flush(); {
	case failures != "":
		return errors.New("these commands repeat the failures:" + failures)
	case !passed:
		return errors.New("no test has run")
	default:
		return err
	}
}
