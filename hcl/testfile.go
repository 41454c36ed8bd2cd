package hcl

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/hcl/v2"
	"github.com/zclconf/go-cty/cty"
	"github.com/zclconf/go-cty/cty/convert"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/hcl/internal/diag"
	"github.com/berthdev/berth/hcl/internal/funcs"
	"github.com/berthdev/berth/hcl/internal/syntax"
)

// TestSuffix is the suffix of test files. They are in the directory of a configuration, but do not
// belong to it.
const TestSuffix = ".berthtest.hcl"

// PolicySuffix is the suffix of policy files (package policy). They can be in the directory of a
// configuration, which reads them with file(...), but do not belong to it.
const PolicySuffix = ".policy.hcl"

// TestFile is a test file: a simulated cluster with successive runs.
type TestFile struct {
	Name   string // for messages
	Nodes  []*object.Node
	Given  *TestGiven   // the first of Givens; nil if the cluster is empty at first
	Givens []*TestGiven // in the order in which they are applied
	Runs   []*TestRun
	Start  time.Time // of its clock; zero if the file neither sets nor advances one

	Masters []string // the nodes whose machines also run a master

	dir    string
	src    *syntax.Source
	values map[string]given
}

// TestGiven is a configuration that has been applied when the first run begins.
type TestGiven struct {
	Directory string // path for opening it
	Range     object.Range

	own    bool // it is the tested configuration
	values map[string]given
}

// TestRun is one step of a test.
type TestRun struct {
	Name        string
	Apply       bool     // the plan is applied, too
	Lose, Drain []string // nodes; the run plans their loss or drain instead of the configuration
	Fail        []string // addresses of jobs whose runs fail
	ExpectError string   // part of the text of an expected error
	// ExpectRefusals has the policies, or rules as POLICY.RULE, that are expected to refuse the
	// plan.
	ExpectRefusals []string
	Range          object.Range
	// Advance is the time from the beginning of the run to its end, unless its apply takes longer.
	Advance time.Duration
	// Loss is set if the run plans a loss: that of Lose, or else that of each machine in turn.
	Loss *object.LossOptions

	loads    []*TestLoadBlock
	values   map[string]given
	asserts  []*condition
	failures []expectedFailure
}

// expectedFailure is an object or value whose condition is expected to fail.
type expectedFailure struct {
	address string // as written: var.replicas, check.quick, deployment.web
	path    hcl.Traversal
}

// Asserts reports whether the run has assertions about the plan.
func (t *TestRun) Asserts() bool { return len(t.asserts) > 0 }

// Plans reports whether the run makes a plan, and does not only let time pass.
func (t *TestRun) Plans() bool { return t.Apply || t.Advance == 0 }

// assertRules returns the names that the assertions of the run can use.
func (t *TestRun) assertRules() rules {
	return rules{plan: t.Plans(), output: true, test: true, result: t.Advance > 0}
}

// Defaults of a node block, and the nodes of a file without such blocks.
const (
	testCPU    = "4"
	testMemory = "8Gi"
	testPods   = 110
	testNodes  = 3
)

var (
	testBlocks     = []string{"clock", "given", "node", "run", "variables"}
	testNodeNames  = []string{"attributes", "count", "cpu", "devices", "ingress", "labels", "master", "memory", "pods", "zone"}
	testTaintNames = []string{"effect", "value"}
	testRunNames   = []string{"advance", "command", "drain", "expect_error", "expect_failures", "expect_refusals", "fail", "lose", "lose_zones", "max_outage"}
)

// ReadTests reads the test files of a directory, sorted by name, and reports all mistakes that can
// be found without a configuration.
func ReadTests(dir string, o Options) ([]*TestFile, object.Diagnostics) {
	r := newRun(dir, o)
	var out []*TestFile
	if entries, err := os.ReadDir(dir); err != nil {
		r.general("Cannot read the directory", "%v.", err)
	} else if abs, err := filepath.Abs(dir); err != nil {
		r.general("Cannot find the directory", "%v.", err)
	} else {
		r.root = &hcl.EvalContext{Functions: funcs.InDirectory(abs, o.Now, nil)}
		for _, e := range entries {
			if e.IsDir() || ignored(e.Name()) || !strings.HasSuffix(e.Name(), TestSuffix) {
				continue
			}
			text, err := ReadFile(filepath.Join(dir, e.Name()))
			if err != nil {
				r.general("Cannot read a file", "%v.", err)
				continue
			}
			s := &syntax.Source{Name: filepath.ToSlash(shownPath(dir, e.Name())), Data: text}
			b, wrongs := parse(s, false)
			r.files[s.Name] = s.Data
			if r.add(wrongs); !wrongs.HasErrors() {
				out = append(out, r.readTest(&b))
			}
		}
	}
	diags := fromHCL(r.diags, r.files)
	diags.Sort()
	return out, diags
}

func (r *run) readTest(b *syntax.Body) *TestFile {
	f := &TestFile{Name: b.Src.Name, dir: r.dir, src: b.Src, values: map[string]given{}}
	for i := range b.Attrs {
		a := &b.Attrs[i]
		r.wrong(b.Src, a.NameAt, "Attribute outside a block", "%q is outside a block. Values of variables belong in a block variables { … }.", a.Name)
	}
	var variables, clock *syntax.Block
	var givens []*syntax.Block
	names := map[string]*syntax.Block{} // nodes and runs by kind and name
	rest := make([]*syntax.Block, 0, len(b.Blocks))
	for i := range b.Blocks {
		k := &b.Blocks[i]
		switch k.Kind {
		case "variables", "given", "clock":
			switch {
			case len(k.Labels) > 0:
				r.wrong(b.Src, k.Head, "Superfluous name", "A %s block takes no name.", k.Kind)
			case k.Kind == "given":
				givens = append(givens, k)
			case k.Kind == "clock" && clock != nil:
				r.duplicate(k, clock, "a clock block")
			case k.Kind == "clock":
				clock = k
			case variables != nil:
				r.duplicate(k, variables, "a variables block")
			default:
				variables = k
			}
		case "node", "run":
			if !r.named(k, k.Kind) {
				continue
			}
			if before := names[k.Kind+" "+k.Labels[0]]; before != nil {
				r.duplicate(k, before, fmt.Sprintf("a %s %q", k.Kind, k.Labels[0]))
				continue
			}
			names[k.Kind+" "+k.Labels[0]] = k
			rest = append(rest, k)
		default:
			r.wrong(b.Src, k.Head, "Unknown block", "There is no block %q in a test file.%s", k.Kind, diag.Hint(k.Kind, testBlocks, "There are: "+strings.Join(testBlocks, ", ")+"."))
		}
	}
	if variables != nil {
		f.values = r.testValues(variables, nil)
	}
	vars := r.testVariables(f)
	for _, k := range givens {
		f.Givens = append(f.Givens, r.readGiven(k, vars))
		f.Given = f.Givens[0]
	}
	for _, k := range rest {
		if k.Kind == "node" {
			r.readTestNode(f, k, vars)
		}
	}
	if len(f.Nodes) == 0 {
		for i := range testNodes {
			n := newTestNode(fmt.Sprintf("node-%d", i+1))
			n.Status.Devices.Any = true
			f.Nodes = append(f.Nodes, n)
		}
	}
	for _, k := range rest {
		if k.Kind == "run" {
			f.Runs = append(f.Runs, r.readTestRun(f, k, vars))
		}
	}
	r.readClock(f, clock, vars)
	if !slices.ContainsFunc(b.Blocks, func(k syntax.Block) bool { return k.Kind == "run" }) {
		r.wrong(b.Src, b.At, "No runs", "A test file needs a run: run \"NAME\" { assert { … } }.")
	}
	return f
}

// testVariables returns the context of expressions in the file: its own variables as var.
func (r *run) testVariables(f *TestFile) map[string]cty.Value {
	vals := map[string]cty.Value{}
	for name, g := range f.values {
		vals[name] = cty.DynamicVal
		if g.value != cty.NilVal {
			vals[name] = g.value
		}
	}
	return vals
}

// testValue evaluates an attribute of a test file. Its expressions can use functions, the file's
// variables and the roots in more.
func (r *run) testValue(src *syntax.Source, a *syntax.Attribute, vars map[string]cty.Value, more map[string]cty.Value) (cty.Value, bool) {
	for _, t := range a.Traversals() {
		if _, ok := more[t.RootName()]; ok {
			continue
		}
		name, at, named := syntax.Step(t, 1)
		switch {
		case t.RootName() != "var":
			r.diags = append(r.diags, diag.At(t.SourceRange(), "No such name", "Here, a test file sees its own variables, var.NAME, and functions only.%s", diag.Hint(t.RootName(), []string{"var"}, "")))
		case !named:
			r.diags = append(r.diags, diag.At(t.SourceRange(), "Incomplete reference", "Name the variable: var.NAME."))
		case vars[name] == cty.NilVal:
			r.diags = append(r.diags, diag.At(at, "No such variable", "This test file gives no value to a variable %q.%s", name, diag.Hint(name, keys(vars), "Write it into the file's block variables { … }.")))
		default:
			continue
		}
		return cty.NilVal, false
	}
	ctx := r.root.NewChild()
	ctx.Variables = map[string]cty.Value{"var": cty.ObjectVal(vars)}
	maps.Copy(ctx.Variables, more)
	v, diags := a.Value(ctx)
	r.add(diags)
	return v, !diags.HasErrors()
}

// testValues reads a block of variables.
func (r *run) testValues(k *syntax.Block, vars map[string]cty.Value) map[string]given {
	out := map[string]given{}
	src := k.Body.Src
	for i := range k.Body.Blocks {
		r.wrong(src, k.Body.Blocks[i].Head, "Unknown block", "A variables block accepts only NAME = VALUE attributes.")
	}
	for i := range k.Body.Attrs {
		a := &k.Body.Attrs[i]
		at := src.Range(a.NameAt)
		g := given{from: fmt.Sprintf("%s:%d", src.Name, at.Start.Line), at: &at}
		if v, ok := r.testValue(src, a, vars, nil); ok {
			g.value = v
			whole := src.Range(a.ExprAt)
			g.valueAt = &whole
		}
		out[a.Name] = g
	}
	return out
}

func (r *run) readGiven(k *syntax.Block, vars map[string]cty.Value) *TestGiven {
	src := k.Body.Src
	g := &TestGiven{Directory: r.dir, Range: diag.Range(src.Range(k.Head)), own: true, values: map[string]given{}}
	for i := range k.Body.Attrs {
		a := &k.Body.Attrs[i]
		switch a.Name {
		case "directory":
		case "variables": // a map as in Terraform, in place of a block
			r.givenValues(g, src, a, vars)
			continue
		default:
			r.wrong(src, a.NameAt, "Unknown attribute", "A given block has no attribute %q.%s", a.Name, diag.Hint(a.Name, []string{"directory", "variables"}, "There are directory and variables."))
			continue
		}
		text, ok := r.testText(src, a, vars, nil)
		if !ok {
			continue
		}
		if g.Directory = text; !filepath.IsAbs(text) {
			g.Directory = filepath.Join(r.dir, text)
		}
		if info, err := os.Stat(g.Directory); err != nil || !info.IsDir() {
			r.wrong(src, a.ExprAt, "Not a configuration", "There is no directory %s. It is relative to the test file.", g.Directory)
		}
		g.own = filepath.Clean(g.Directory) == filepath.Clean(r.dir)
	}
	for i := range k.Body.Blocks {
		b := &k.Body.Blocks[i]
		if b.Kind != "variables" {
			r.wrong(src, b.Head, "Unknown block", "A given block has no block %q.%s", b.Kind, diag.Hint(b.Kind, []string{"variables"}, "There is variables."))
			continue
		}
		maps.Copy(g.values, r.testValues(b, vars))
	}
	return g
}

func (r *run) givenValues(g *TestGiven, src *syntax.Source, a *syntax.Attribute, vars map[string]cty.Value) {
	v, ok := r.testValue(src, a, vars, nil)
	if !ok {
		return
	}
	if t := v.Type(); v.IsNull() || !v.IsKnown() || !t.IsObjectType() && !t.IsMapType() {
		r.wrong(src, a.ExprAt, "Invalid value", "variables is a map of values by the variables' names, not %s.", diag.Describe(v))
		return
	}
	for it := v.ElementIterator(); it.Next(); {
		key, val := it.Element()
		at := src.Range(a.ExprAt)
		g.values[key.AsString()] = given{value: val, from: fmt.Sprintf("%s:%d", src.Name, at.Start.Line), at: &at}
	}
}

// testText returns the text of an attribute.
func (r *run) testText(src *syntax.Source, a *syntax.Attribute, vars, more map[string]cty.Value) (string, bool) {
	v, ok := r.testValue(src, a, vars, more)
	if !ok {
		return "", false
	}
	text, err := convert.Convert(v, cty.String)
	if err != nil || text.IsNull() || !text.IsKnown() {
		r.wrong(src, a.ExprAt, "Invalid value", "%q must be a string, not %s.", a.Name, diag.Describe(v))
		return "", false
	}
	return text.AsString(), true
}

// testTexts returns the texts of a map or a list.
func (r *run) testTexts(src *syntax.Source, a *syntax.Attribute, t cty.Type, vars, more map[string]cty.Value) (cty.Value, bool) {
	v, ok := r.testValue(src, a, vars, more)
	if !ok {
		return v, false
	}
	if list, err := convert.Convert(v, t); err == nil && list.IsWhollyKnown() && !list.IsNull() {
		for it := list.ElementIterator(); ; {
			if !it.Next() {
				return list, true
			}
			if _, e := it.Element(); e.IsNull() {
				break
			}
		}
	}
	what := "a list of names"
	if t.IsMapType() {
		what = "a map of strings"
	}
	r.wrong(src, a.ExprAt, "Invalid value", "%q is %s, not %s.", a.Name, what, diag.Describe(v))
	return v, false
}

func plural(n int, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	return fmt.Sprintf("%d %ss", n, noun)
}

func (r *run) testNumber(src *syntax.Source, a *syntax.Attribute, vars map[string]cty.Value, low, high int) int {
	v, ok := r.testValue(src, a, vars, nil)
	if !ok {
		return low
	}
	if n, err := convert.Convert(v, cty.Number); err == nil && n.IsKnown() && !n.IsNull() {
		if i, exact := n.AsBigFloat().Int64(); exact == 0 && int64(low) <= i && i <= int64(high) {
			return int(i)
		}
	}
	r.wrong(src, a.ExprAt, "Invalid value", "%q must be a whole number from %d to %d, not %s.", a.Name, low, high, diag.Describe(v))
	return low
}

func (r *run) readTestRun(f *TestFile, k *syntax.Block, vars map[string]cty.Value) *TestRun {
	src := k.Body.Src
	t := &TestRun{Name: k.Labels[0], Range: diag.Range(src.Range(k.Head)), values: map[string]given{}}
	var variables *syntax.Block
	for i := range k.Body.Blocks {
		b := &k.Body.Blocks[i]
		switch b.Kind {
		case "variables":
			if variables != nil {
				r.duplicate(b, variables, "a variables block")
				continue
			}
			variables = b
			t.values = r.testValues(b, vars)
		case "assert":
			c := &condition{title: "Test assertion failed", sides: true}
			r.readCondition(b, c, fmt.Sprintf("run %q", t.Name))
			t.asserts = append(t.asserts, c)
		case "load":
			r.readLoad(t, b, vars)
		default:
			known := []string{"assert", "load", "variables"}
			r.wrong(src, b.Head, "Unknown block", "A run has no block %q.%s", b.Kind, diag.Hint(b.Kind, known, "There are: "+strings.Join(known, ", ")+"."))
		}
	}
	for i := range k.Body.Attrs {
		a := &k.Body.Attrs[i]
		switch a.Name {
		case "command":
			text, ok := r.testText(src, a, vars, nil)
			if t.Apply = text == "apply"; ok && !t.Apply && text != "plan" {
				commands := []string{"plan", "apply"}
				r.wrong(src, a.ExprAt, "Invalid command", "A run does not %q.%s", text, diag.Hint(text, commands, "There are plan, which is the default, and apply."))
			}
		case "advance":
			t.Advance = r.testDuration(src, a, vars, time.Second)
		case "lose":
			t.Lose = r.testNodes(f, src, a, vars)
		case "lose_zones", "max_outage": // see readLoss
		case "drain":
			t.Drain = r.testNodes(f, src, a, vars)
		case "expect_error":
			text, ok := r.testText(src, a, vars, nil)
			if t.ExpectError = text; ok && text == "" {
				r.wrong(src, a.ExprAt, "Invalid value", "expect_error must not be empty. Set it to a part of the expected message.")
			}
		case "expect_refusals":
			t.ExpectRefusals = r.testRefusals(src, a, vars)
		case "expect_failures":
			r.readExpected(t, src, a)
		case "fail":
			t.Fail = r.readFailing(src, a)
		default:
			r.wrong(src, a.NameAt, "Unknown attribute", "A run has no attribute %q.%s", a.Name, diag.Hint(a.Name, testRunNames, "There are: "+strings.Join(testRunNames, ", ")+", and blocks variables, load and assert."))
		}
	}
	lose := r.readLoss(t, k, vars)
	drain, expect := k.Body.Attr("drain"), k.Body.Attr("expect_error")
	if refusals := k.Body.Attr("expect_refusals"); refusals != nil && (lose != nil || expect != nil) {
		r.wrong(src, refusals.NameAt, "Expected refusal cannot occur", "Policies are evaluated for what can be applied: neither a loss of nodes nor a plan that ends with an error.")
	}
	if fail := k.Body.Attr("fail"); fail != nil && t.Advance == 0 && (!t.Apply || lose != nil || drain != nil) {
		r.wrong(src, fail.NameAt, "Nothing that could fail", "Jobs run when a configuration is applied, or when time passes. Add command = \"apply\" and neither lose nor drain, or add advance.")
	}
	switch {
	case lose != nil && drain != nil:
		r.wrong(src, drain.NameAt, "Two operations", "A run loses nodes or drains them, not both. Make two runs of it.")
	case (lose != nil || drain != nil) && variables != nil:
		r.wrong(src, variables.Head, "Variables without effect", "A run that loses or drains nodes plans that, and not the configuration. Give the variables to a run before it, with command = \"apply\".")
	}
	r.checkAdvance(f, t, k)
	if expect != nil && len(t.asserts) > 0 {
		r.wrong(src, t.asserts[0].at, "An assertion that is never reached", "The run expects an error, and then there is no plan to look at. Remove it, or make a run of its own for it.")
	}
	return t
}

// testRefusals reads the policies that are expected to refuse a run.
func (r *run) testRefusals(src *syntax.Source, a *syntax.Attribute, vars map[string]cty.Value) []string {
	v, ok := r.testTexts(src, a, cty.List(cty.String), vars, nil)
	if !ok {
		return nil
	}
	var out []string
	for it := v.ElementIterator(); it.Next(); {
		_, e := it.Element()
		name := e.AsString()
		policy, rule, parted := strings.Cut(name, ".")
		switch {
		case policy == "" || parted && rule == "" || strings.Contains(rule, "."):
			r.wrong(src, a.ExprAt, "Invalid value", "%q names no policy. Write its name, or POLICY.RULE: \"images\" is the file images%s, and \"images.no_latest\" a rule in it.", name, PolicySuffix)
		case slices.Contains(out, name):
			r.wrong(src, a.ExprAt, "Named twice", "%q is listed twice.", name)
		default:
			out = append(out, name)
		}
	}
	if len(out) == 0 && v.LengthInt() == 0 {
		r.wrong(src, a.ExprAt, "Invalid value", "expect_refusals names nothing. Remove it: a run that a policy refuses without being expected fails anyway.")
	}
	return out
}

// readFailing reads the addresses of the jobs that are to fail.
func (r *run) readFailing(src *syntax.Source, a *syntax.Attribute) (out []string) {
	e, diags := a.Expression(src)
	var list []hcl.Expression
	if !diags.HasErrors() {
		list, diags = hcl.ExprList(e)
	}
	for _, x := range list {
		path, wrong := hcl.AbsTraversalForExpr(x)
		if wrong.HasErrors() || len(path) < 2 || path.RootName() != string(object.KindJob) {
			diags = append(diags, wrong...)
			list = nil
			break
		}
		out = append(out, writtenTraversal(path))
	}
	if diags.HasErrors() || len(list) == 0 {
		r.wrong(src, a.ExprAt, "Invalid value", "fail is a list of jobs: [job.migrate].")
	}
	return out
}

// readExpected reads references as written: var.replicas, check.quick.
func (r *run) readExpected(t *TestRun, src *syntax.Source, a *syntax.Attribute) {
	e, diags := a.Expression(src)
	var list []hcl.Expression
	if !diags.HasErrors() {
		list, diags = hcl.ExprList(e)
	}
	if diags.HasErrors() {
		r.wrong(src, a.ExprAt, "Invalid value", "expect_failures is a list of what is expected to fail: [var.replicas, check.quick].")
		return
	}
	for _, x := range list {
		path, diags := hcl.AbsTraversalForExpr(x)
		if diags.HasErrors() {
			r.diags = append(r.diags, diag.At(x.Range(), "Invalid reference", "Write what is expected to fail without quotation marks: var.replicas, check.quick, output.url or deployment.web."))
			continue
		}
		t.failures = append(t.failures, expectedFailure{writtenTraversal(path), path})
	}
}
