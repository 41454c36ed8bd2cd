package main

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/berthdev/berth/cmd/internal/tools/testlist"
)

// drillRun runs the drills that have not passed with the current source, and records their outcomes.
type drillRun struct {
	command  []string // go test and its flags
	subtests string   // the pattern of -run after the drill's name
	again    bool     // also run the drills that have passed
	record   record
	logs     string // a directory
	out      io.Writer

	commit, source string
	printing       sync.Mutex
}

// isTrial reports whether subtests or flags change what the drills do, so that their outcomes prove nothing.
func (r *drillRun) isTrial() bool {
	at := slices.Index(r.command, "-args")
	hasFlags := at >= 0 && at < len(r.command)-1
	return r.subtests != "" || hasFlags
}

func (r *drillRun) run(drills []testlist.Test) (err error) {
	if r.commit, err = git("describe", "--always", "--dirty", "--exclude=*"); err != nil {
		return err
	}
	if r.source, err = fingerprint(); err != nil {
		return err
	}
	earlier, err := r.record.outcomes(r.source)
	if err != nil {
		return err
	}
	if r.isTrial() {
		return r.runAll(drills)
	}
	missing := slices.DeleteFunc(slices.Clone(drills), func(d testlist.Test) bool { return !r.again && hasPassed(earlier[d.Name]) })
	r.printf("Running %d of %d drills, which takes about %s. The others have passed with this source.\n", len(missing), len(drills), estimate(missing))
	return errors.Join(r.runAll(missing), r.summarize(drills))
}

// runAll runs the drills that share the machine side by side, and then the others one by one. It continues after a failure.
func (r *drillRun) runAll(drills []testlist.Test) error {
	if len(drills) == 1 {
		return r.runOne(drills[0], true, r.out)
	}
	if err := os.MkdirAll(r.logs, 0o755); err != nil {
		return err
	}
	failures := make([]error, len(drills))
	var running sync.WaitGroup
	occupied := make(chan struct{}, lanes)
	for i, drill := range drills {
		if drill.Alone {
			continue
		}
		occupied <- struct{}{}
		running.Go(func() {
			failures[i] = r.runWithLog(drill)
			<-occupied
		})
	}
	running.Wait()
	for i, drill := range drills {
		if drill.Alone {
			failures[i] = r.runWithLog(drill)
		}
	}
	return errors.Join(failures...)
}

// runWithLog writes the output of a drill to a file, and prints it only after a failure.
func (r *drillRun) runWithLog(drill testlist.Test) error {
	log, err := os.Create(filepath.Join(r.logs, drill.Name+".log"))
	if err != nil {
		return err
	}
	defer log.Close()
	r.printf("%s START %s, whose output is in %s\n", time.Now().Format(time.TimeOnly), drill.Name, log.Name())
	var output strings.Builder
	if err := r.runOne(drill, drill.Alone, io.MultiWriter(log, &output)); err != nil {
		r.printf("%s%s FAIL  %s\n", &output, time.Now().Format(time.TimeOnly), drill.Name)
		return err
	}
	r.printf("%s PASS  %s\n", time.Now().Format(time.TimeOnly), drill.Name)
	return nil
}

func (r *drillRun) runOne(drill testlist.Test, alone bool, out io.Writer) error {
	arguments := []string{strings.TrimSuffix("-test.run=^"+drill.Name+"$/"+r.subtests, "/"), drill.Package}
	var environment []string
	if !alone {
		// Each lane has one cluster at a time. The variable turns off the limits on seconds; see e2e.Alone.
		arguments = append(arguments, "-parallel=1")
		environment = []string{"DRILL_SHARES_MACHINE=true"}
	}
	began := time.Now()
	shown := &progress{out: out, show: "output"}
	err := execute(r.command, arguments, environment, io.Discard, shown)
	switch {
	case err != nil:
	case shown.skipped:
		err = errors.New("it was skipped, at least in part")
	case r.subtests != "" && !shown.ranSubtest:
		err = fmt.Errorf("no subtest matches %q", r.subtests)
	}
	if !r.isTrial() {
		took := int(time.Since(began).Seconds())
		err = errors.Join(err, r.remember(outcome{Drill: drill.Name, Passed: err == nil, Alone: alone, Took: took}))
	}
	if err != nil {
		return fmt.Errorf("%s: %w", drill.Name, err)
	}
	return nil
}

// remember records an outcome, unless the drill may have read files that were edited after the run began.
func (r *drillRun) remember(o outcome) error {
	source, err := fingerprint()
	if err != nil {
		return err
	}
	if source != r.source {
		return errors.New("its result is not recorded, because the source has changed during the run")
	}
	o.Commit, o.Source, o.Ended = r.commit, r.source, time.Now().UTC().Truncate(time.Second)
	return r.record.add(o)
}

// summarize prints the newest outcome of each drill beside its declared duration.
func (r *drillRun) summarize(drills []testlist.Test) error {
	recorded, err := r.record.outcomes(r.source)
	if err != nil {
		return err
	}
	passed := 0
	r.printf("\n")
	for _, drill := range drills {
		outcomes := recorded[drill.Name]
		if hasPassed(outcomes) {
			passed++
		}
		r.printf("%-40s %s\n", drill.Name, describe(outcomes, drill.Takes))
	}
	r.printf("\n%d passed, %d failed\n", passed, len(drills)-passed)
	return nil
}

func describe(outcomes []outcome, declared time.Duration) string {
	if len(outcomes) == 0 {
		return "has no result"
	}
	newest := outcomes[len(outcomes)-1]
	if !newest.Passed {
		return "FAILED at " + newest.Commit
	}
	company := "beside others"
	if newest.Alone {
		company = "alone"
	}
	text := fmt.Sprintf("passed at %s in %s %s, and declares %s", newest.Commit, time.Duration(newest.Took)*time.Second, company, declared)
	if slices.ContainsFunc(outcomes, func(o outcome) bool { return !o.Passed }) {
		text += "; IT HAS ALSO FAILED with this source"
	}
	return text
}

func (r *drillRun) printf(format string, args ...any) {
	r.printing.Lock()
	defer r.printing.Unlock()
	fmt.Fprintf(r.out, format, args...)
}
