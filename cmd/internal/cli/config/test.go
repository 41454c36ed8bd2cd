package config

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/parallel"
	"github.com/berthdev/berth/cluster/plan"
	"github.com/berthdev/berth/cluster/state"
	"github.com/berthdev/berth/cmd/internal/cli"
	"github.com/berthdev/berth/cmd/internal/stacks"
	"github.com/berthdev/berth/cmd/internal/stacks/desired"
	"github.com/berthdev/berth/cmd/internal/view"
	"github.com/berthdev/berth/cmd/internal/view/planview"
	"github.com/berthdev/berth/hcl"
	"github.com/berthdev/berth/hcl/policy"
	"github.com/berthdev/berth/planner"
)

// TestCmd is `berth test`.
type TestCmd struct {
	VariableFlags
	AllFlag
	cli.JSONFlag
	Filter  []string `complete:"file" placeholder:"FILE" help:"Run only this test file. Can be repeated."`
	JUnit   string   `name:"junit" placeholder:"FILE" type:"path" help:"Also write the results as JUnit XML to this file."`
	Verbose bool     `help:"Show the plan of each run block, and what happens while its time passes."`
}

// suite is the tests of one directory.
type suite struct {
	files    []*hcl.TestFile
	policies []*policy.Policy
	options  hcl.Options
}

// readSuites reads and checks the tests of the directory, or those of all stacks.
func (c *TestCmd) readSuites(s *cli.Session) (suites []suite, diags object.Diagnostics, err error) {
	dirs, vars := []string{s.Flags.Chdir}, Options(s, c.VariableFlags).Vars
	if c.All != "" {
		if dirs, _, err = stacks.Find(c.Root(s)); err != nil {
			return nil, nil, err
		}
		vars = sharedArguments(s, c.VariableFlags)
	}
	for _, dir := range dirs {
		o := optionsIn(s, dir)
		if c.All != "" { // a test also needs the pins of the resource types of other stacks
			o = withInitAdvice(o, "berth -C "+dir+" init")
		}
		o.Vars, o.Input = vars, nil
		files, found := hcl.ReadTests(dir, o)
		if !found.HasErrors() {
			for _, f := range files {
				found = append(found, f.Check(o)...)
			}
		}
		policies, more := testPolicies(dir)
		suites, diags = append(suites, suite{files, policies, o}), slices.Concat(diags, found, more)
	}
	return suites, diags, nil
}

// Run runs all test files of the directory, or of all stacks. If any of them has mistakes, it prints
// them all and runs nothing.
func (c *TestCmd) Run(s *cli.Session) error {
	suites, diags, err := c.readSuites(s)
	if err != nil {
		return err
	}
	report := &view.TestReport{Files: []*view.TestFileReport{}, Diagnostics: diags}
	var files []*hcl.TestFile
	if !diags.HasErrors() {
		for _, x := range suites {
			files = append(files, x.files...)
		}
		if files, err = c.selectFiles(files); err != nil {
			return err
		}
		if len(files) == 0 {
			report.Diagnostics = append(report.Diagnostics, object.Diagnostic{Severity: object.SeverityWarning, Summary: "No tests",
				Detail: fmt.Sprintf("There is no file *%s in %s.", hcl.TestSuffix, c.Root(s))})
		}
	}
	if !c.JSON {
		s.Diagnose(report.Diagnostics)
	}
	for _, x := range suites {
		selected := slices.DeleteFunc(x.files, func(f *hcl.TestFile) bool { return !slices.Contains(files, f) })
		if err := c.files(s, selected, x.policies, x.options, report); err != nil {
			return err
		}
	}
	report.Count()
	if c.JUnit != "" {
		if err := cli.WriteNamed(c.JUnit, func(w io.Writer) error { return view.JUnit(w, report) }); err != nil {
			return err
		}
	}
	switch {
	case c.JSON:
		if err := s.JSON(report); err != nil {
			return err
		}
	case !diags.HasErrors():
		if err := view.TestSummary(s.Stdout, report, s.Style(s.Stdout)); err != nil {
			return err
		}
	}
	if report.Status != view.TestPass {
		return cli.ExitCode(cli.ExitError)
	}
	return nil
}

// files runs the test files in parallel, since each has its own cluster, and prints their results
// in order.
func (c *TestCmd) files(s *cli.Session, files []*hcl.TestFile, policies []*policy.Policy, o hcl.Options, report *view.TestReport) error {
	find, types := o.Modules, o.Types
	var one sync.Mutex
	o.Modules = func(source string) (hcl.Fetched, error) {
		one.Lock()
		defer one.Unlock()
		return find(source)
	}
	o.Types = func(name string) (hcl.FetchedType, error) {
		one.Lock()
		defer one.Unlock()
		return types(name)
	}
	done := make([]chan *view.TestFileReport, len(files))
	room := make(chan struct{}, runtime.GOMAXPROCS(0))
	for i := range files {
		done[i] = make(chan *view.TestFileReport, 1)
	}
	go func() {
		for i, f := range files {
			room <- struct{}{}
			go func() {
				defer func() { <-room }()
				t := testRunner{options: o, ctx: s.Ctx, policies: policies}
				done[i] <- t.file(f)
			}()
		}
	}()
	for i, f := range files {
		if !c.JSON {
			if err := view.TestBegins(s.Stdout, f.Name, s.Style(s.Stdout)); err != nil {
				return err
			}
		}
		r := <-done[i]
		if report.Files = append(report.Files, r); !c.JSON {
			if err := c.show(s, r); err != nil {
				return err
			}
		}
	}
	return nil
}

// show prints the results of a file's runs.
func (c *TestCmd) show(s *cli.Session, f *view.TestFileReport) error {
	s.Diagnose(f.Diagnostics)
	for _, x := range f.Runs {
		if err := view.TestRan(s.Stdout, x, s.Style(s.Stdout)); err != nil {
			return err
		}
		if c.Verbose && x.Plan != nil {
			if err := planview.Print(s.Stdout, x.Plan, s.Style(s.Stdout)); err != nil {
				return err
			}
			fmt.Fprintln(s.Stdout)
		}
		if c.Verbose {
			if err := view.TestActivity(s.Stdout, x, s.Style(s.Stdout)); err != nil {
				return err
			}
		}
		s.Diagnose(x.Diagnostics)
	}
	return view.TestEnds(s.Stdout, f, s.Style(s.Stdout))
}

// selectFiles returns the files of --filter.
func (c *TestCmd) selectFiles(files []*hcl.TestFile) ([]*hcl.TestFile, error) {
	if len(c.Filter) == 0 {
		return files, nil
	}
	var out []*hcl.TestFile
	for _, want := range c.Filter {
		i := slices.IndexFunc(files, func(f *hcl.TestFile) bool {
			return filepath.Clean(want) == filepath.Clean(f.Name) || want == filepath.Base(f.Name)
		})
		if i < 0 {
			var known []string
			for _, f := range files {
				known = append(known, filepath.Base(f.Name))
			}
			e := &object.Error{Code: object.CodeNotFound, Message: fmt.Sprintf("there is no test file %s", want), Hint: object.DidYouMean(want, known)}
			if e.Hint == "" && len(known) > 0 {
				e.Hint = "There are: " + strings.Join(known, ", ") + "."
			}
			return nil, e
		}
		if !slices.Contains(out, files[i]) {
			out = append(out, files[i])
		}
	}
	return out, nil
}

// testRunner runs one file.
type testRunner struct {
	options  hcl.Options
	ctx      context.Context  // ends with Ctrl-C
	policies []*policy.Policy // of the directory
	engine   policy.Engine    // evaluates the policies in the test's cluster
	cluster  *testCluster
}

func (t *testRunner) file(f *hcl.TestFile) *view.TestFileReport {
	began := time.Now()
	out := &view.TestFileReport{Path: f.Name, Status: view.TestPass}
	out.Diagnostics = t.prepare(f)
	skip := out.Diagnostics.HasErrors()
	if skip {
		out.Status = view.TestError
	}
	cli.AddSnippets(out.Diagnostics)
	for _, run := range f.Runs {
		x := &view.TestRunReport{Name: run.Name, Command: "plan", Status: view.TestSkip}
		if run.Apply {
			x.Command = "apply"
		} else if !run.Plans() {
			x.Command = "advance"
		}
		if !skip && t.ctx.Err() == nil {
			start := time.Now()
			t.run(f, run, x)
			x.Seconds = time.Since(start).Seconds()
		}
		switch x.Status {
		case view.TestError:
			out.Status = view.TestError
			skip = true
		case view.TestFail:
			if out.Status == view.TestPass {
				out.Status = view.TestFail
			}
		}
		out.Runs = append(out.Runs, x)
	}
	out.Seconds = time.Since(began).Seconds()
	return out
}

// configOptions returns the options for loading a configuration, with the test's cluster instead of
// masters.
func (t *testRunner) configOptions() hcl.Options {
	o, v := t.options, t.cluster.store.Snapshot()
	if t.cluster.timeline != nil {
		o.Now = t.cluster.now.Truncate(time.Second)
	}
	o.Read = func(ref object.Ref) (object.Object, error) { return readObject(v, ref) }
	o.Declared, o.Choose = t.cluster.declared, (&desired.Addresses{Read: func() (*state.Snapshot, error) { return t.cluster.store.Snapshot(), nil }}).Choose
	return o
}

// prepare creates the cluster and applies what the test file has as given.
func (t *testRunner) prepare(f *hcl.TestFile) object.Diagnostics {
	var err error
	if t.cluster, err = newTestCluster(f.Nodes, cmp.Or(f.Start, t.options.Now)); err != nil {
		return object.Diagnostics{{Severity: object.SeverityError, Summary: "The nodes of the test are invalid", Detail: err.Error() + "."}}
	}
	if !f.Start.IsZero() {
		t.cluster.timeline = planner.NewTimeline(t.ctx.Err, t.cluster.store, f.Start, parallel.Each)
	}
	var diags object.Diagnostics
	for _, g := range f.Givens {
		if diags = append(diags, t.applyGiven(f, g)...); diags.HasErrors() {
			break
		}
	}
	return diags
}

// applyGiven applies the configuration of a given block, which can read those of the earlier ones.
func (t *testRunner) applyGiven(f *hcl.TestFile, g *hcl.TestGiven) object.Diagnostics {
	cfg, diags := f.LoadGivenBlock(g, t.configOptions())
	if cfg == nil {
		return diags
	}
	p, found := t.cluster.plan(cfg)
	diags = append(diags, found...)
	if !diags.HasErrors() {
		diags = append(diags, cfg.Judge(p)...)
	}
	if !diags.HasErrors() {
		if summary, detail := t.cluster.apply(p); summary != "" {
			at := g.Range
			diags = append(diags, object.Diagnostic{Severity: object.SeverityError, Summary: summary, Detail: detail, Range: &at})
		}
	}
	return diags
}

// carryOut applies the plan of a run and lets its time pass, and reports whether the outcome differs from what
// the run expects.
func (t *testRunner) carryOut(run *hcl.TestRun, cfg *hcl.Configuration, p *object.Plan, result *hcl.TestResult, add func(summary, detail string)) (broken bool) {
	var fail []object.Ref
	var failsApply []string
	for _, address := range run.Fail {
		i := slices.IndexFunc(cfg.Objects, func(o plan.Object) bool { return o.Address == address })
		if i < 0 {
			add("No such job", "There is no "+address+" that could fail.")
			return true
		}
		fail = append(fail, cfg.Objects[i].Object.Ref())
		if job, ok := cfg.Objects[i].Object.(*object.Job); !ok || job.Spec.Schedule == "" || run.Advance == 0 {
			failsApply = append(failsApply, address)
		}
	}
	var summary, detail string
	if run.Apply {
		summary, detail = t.cluster.apply(p, fail...)
	}
	switch {
	case summary != "" && (len(failsApply) == 0 || run.ExpectError != ""):
		add(summary, detail)
	case len(failsApply) > 0 && !run.Apply:
		add("Nothing that could fail", failsApply[0]+" has no schedule, so it does not run while time passes.")
	case summary == "" && len(failsApply) > 0:
		add("The apply succeeds", "It was expected to fail with "+strings.Join(failsApply, " and ")+", which this apply does not run.")
	case run.Advance == 0:
		return false
	default:
		var err error
		if result.Activity, err = t.cluster.advanceTo(result.Began.Add(run.Advance), fail); err == nil {
			return false
		}
		add("The simulation has stopped", "The clock could not be advanced: "+err.Error()+".")
	}
	return true
}

// startLoads starts the loads of a run that advances the clock. p is the plan that it is about to apply, or nil.
func (t *testRunner) startLoads(trial *hcl.Trial, p *object.Plan) object.Diagnostics {
	var changes []object.PlannedChange
	if p != nil {
		changes = p.Changes
	}
	loads, diags := trial.Loads(t.cluster.workloads(changes))
	if !diags.HasErrors() {
		t.cluster.play(loads)
	}
	return diags
}

// run executes one run: it plans, compares errors with the expected ones, and checks the
// assertions.
func (t *testRunner) run(f *hcl.TestFile, run *hcl.TestRun, out *view.TestRunReport) {
	trial, diags := f.Load(run, t.configOptions())
	add := func(summary, detail string) {
		at := run.Range
		diags = append(diags, object.Diagnostic{Severity: object.SeverityError, Summary: summary, Detail: detail, Range: &at, Address: fmt.Sprintf("run %q", run.Name)})
	}
	if !diags.HasErrors() && run.Plans() {
		var found object.Diagnostics
		switch {
		case run.Loss != nil:
			out.Plan, found = t.cluster.loss(t.ctx, run, f.Masters)
		case len(run.Drain) > 0:
			out.Plan, found = t.cluster.drain(run.Drain)
		default:
			if out.Plan, found = t.cluster.plan(trial.Configuration); out.Plan != nil {
				found = slices.Concat(found, trial.Judge(out.Plan))
			}
		}
		for _, d := range found {
			if d.Severity == object.SeverityError && d.Address == "" && d.Range == nil {
				add(d.Summary, d.Detail)
			} else {
				diags = append(diags, d)
			}
		}
	}
	refused := out.Plan == nil && run.Plans() || diags.HasErrors()
	broken := refused
	if out.Plan != nil && len(out.Plan.Broken) > 0 { // like an assertion, it fails only this run
		add("Outage exceeds max_outage", out.Plan.Broken[0].Message)
	}
	stopped := false // by an expected refusal of a policy
	if !refused && run.Plans() {
		var found object.Diagnostics
		if stopped, found = t.checkRefusals(run, out.Plan, add); found.HasErrors() {
			broken = true
		}
		diags = append(diags, found...)
	}
	if !broken && !stopped && run.Advance > 0 {
		found := t.startLoads(trial, out.Plan)
		diags, broken = append(diags, found...), found.HasErrors()
	}
	result := &hcl.TestResult{Began: t.cluster.now}
	if !broken && !stopped && (run.Apply || run.Advance > 0) {
		broken = t.carryOut(run, trial.Configuration, out.Plan, result, add)
	}
	if result.Ended, result.Workloads = t.cluster.now, t.cluster.workloads(nil); result.Activity != nil {
		out.Activity = describeResult(result)
	}
	diags = trial.Settle(diags)
	if refused && run.Asserts() && !diags.HasErrors() {
		add("No plan for the assertions", "The configuration fails as expected, so there is no plan to check. Remove the assertions.")
	}
	switch out.Status = view.TestPass; {
	case diags.HasErrors() && broken:
		out.Status = view.TestError
	case !refused:
		if diags = append(diags, trial.AssertResult(out.Plan, result)...); diags.HasErrors() {
			out.Status = view.TestFail // also of a check; later runs can still run
		}
	}
	cli.AddSnippets(diags)
	out.Diagnostics = diags
}
