package hcl

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/hashicorp/hcl/v2"
	"github.com/hashicorp/hcl/v2/hclsyntax"
	"github.com/zclconf/go-cty/cty"
	"github.com/zclconf/go-cty/cty/convert"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/hcl/internal/diag"
	"github.com/berthdev/berth/hcl/internal/mark"
	"github.com/berthdev/berth/hcl/internal/syntax"
)

// Trial is the configuration evaluated for one run of a test.
type Trial struct {
	*Configuration // nil if there are errors
	run            *run
	file           *TestFile
	test           *TestRun
}

// LoadGiven is LoadGivenBlock for the first given block.
func (f *TestFile) LoadGiven(o Options) (*Configuration, object.Diagnostics) {
	return f.LoadGivenBlock(f.Given, o)
}

// LoadGivenBlock evaluates a configuration that is applied before the first run. If that is in
// another directory, it ignores variables that are not declared there.
func (f *TestFile) LoadGivenBlock(block *TestGiven, o Options) (*Configuration, object.Diagnostics) {
	values := map[string]given{}
	for name, g := range f.values {
		g.lenient = !block.own
		values[name] = g
	}
	maps.Copy(values, block.values)
	if !block.own {
		o.Vars = slices.DeleteFunc(slices.Clone(o.Vars), func(a VarArgument) bool { return !a.Shared }) // those are for the tested configuration
	}
	c, _, diags := f.load(block.Directory, values, o)
	return c, diags
}

// Check reports the mistakes of runs that can be found from the names in the configuration. It
// reports nothing if the configuration cannot be read, since the runs will do that.
func (f *TestFile) Check(o Options) object.Diagnostics {
	o.Input = nil
	r := newRun(f.dir, o)
	r.unset = map[string]bool{}
	r.load()
	if r.root == nil {
		return nil
	}
	var out hcl.Diagnostics
	declared := func(values map[string]given) {
		for _, name := range keys(values) {
			if r.variables[name] == nil {
				out = append(out, r.undeclared(name, values[name]))
			}
		}
	}
	declared(f.values)
	for _, t := range f.Runs {
		declared(t.values)
		for _, e := range t.failures {
			if d := r.checkable(e); d != nil {
				out = append(out, d)
			}
		}
		for _, a := range t.asserts {
			c := *a
			r.link(&c.node, mentionsOf(c.body, nil, nil), t.assertRules())
			out = append(out, c.diags...)
			for _, x := range []*syntax.Attribute{c.cond, c.message} {
				if x.Expr != nil {
					out = append(out, syntax.UnknownFunctions(x.Expr, r.root)...)
				}
			}
		}
	}
	return f.convertFound(r, out)
}

// undeclared returns the error for a value of an undeclared variable.
func (r *run) undeclared(name string, g given) *hcl.Diagnostic {
	return diag.At(*g.at, "No such variable", "This configuration does not declare a variable %q.%s", name, diag.Hint(name, keys(r.variables), "Declare it, or remove the line."))
}

// Load evaluates the configuration for a run.
func (f *TestFile) Load(t *TestRun, o Options) (*Trial, object.Diagnostics) {
	values := maps.Clone(f.values)
	maps.Copy(values, t.values)
	c, r, diags := f.load(f.dir, values, o)
	return &Trial{Configuration: c, run: r, file: f, test: t}, diags
}

func (f *TestFile) load(dir string, values map[string]given, o Options) (*Configuration, *run, object.Diagnostics) {
	o.Input, o.given = nil, values
	r := newRun(dir, o)
	c := r.load()
	diags := f.convertFound(r, r.diags)
	if diags.HasErrors() {
		c = nil
	}
	return c, r, diags
}

// convertFound converts diagnostics of the configuration or the test file to object.Diagnostics.
func (f *TestFile) convertFound(r *run, found hcl.Diagnostics) object.Diagnostics {
	files := maps.Clone(r.files)
	files[f.src.Name] = f.src.Data
	diags := fromHCL(distinct(found), files)
	diags.Sort()
	return diags
}

// Assert evaluates the assertions of the run for its plan.
func (x *Trial) Assert(p *object.Plan) object.Diagnostics { return x.AssertResult(p, &TestResult{}) }

// AssertResult evaluates the assertions of the run for the cluster at its end, and for its plan unless that is nil.
func (x *Trial) AssertResult(p *object.Plan, result *TestResult) object.Diagnostics {
	r := x.run
	var out hcl.Diagnostics
	outputs := map[string]cty.Value{}
	for name, o := range r.outputs {
		if outputs[name] = o.value; o.sensitive {
			outputs[name] = o.value.Mark(mark.Sensitive{})
		}
	}
	seen := map[string]cty.Value{"output": cty.ObjectVal(outputs)}
	if p != nil {
		seen["plan"] = r.foreseen(p)
	}
	if x.test.Advance > 0 {
		seen["result"] = x.resultValue(result)
	}
	for _, a := range x.test.asserts {
		c := *a
		r.link(&c.node, mentionsOf(c.body, nil, nil), x.test.assertRules())
		bad := c.diags.HasErrors()
		out = append(out, c.diags...)
		for _, t := range slices.Concat(c.cond.Traversals(), c.message.Traversals()) {
			if d := cmp.Or(r.foresees(t), x.checkResult(t, result)); d != nil {
				out = append(out, d)
				bad = true
			}
		}
		if bad {
			continue
		}
		ctx := withCurrentReplicas(r.context(&c.scope), &c.scope, result.Workloads).NewChild()
		ctx.Variables = seen
		if v, diags := c.cond.Value(ctx); !diags.HasErrors() && !v.IsKnown() {
			out = append(out, diag.At(c.src.Range(c.cond.ExprAt), "Unknown condition", "What this depends on has no value in a test, so it neither holds nor fails."))
			continue
		}
		out = append(out, c.evaluate(ctx, c.address)...)
	}
	return x.file.convertFound(r, out)
}

// bothSides returns the values of a failed comparison; of several joined by &&, those of the first
// failed one.
func (c *condition) bothSides(ctx *hcl.EvalContext) []string {
	e, _ := c.cond.Expr.(hclsyntax.Expression)
	for {
		switch x := e.(type) {
		case *hclsyntax.ParenthesesExpr:
			e = x.Expression
			continue
		case *hclsyntax.BinaryOpExpr:
			switch x.Op {
			case hclsyntax.OpLogicalAnd:
				v, diags := x.LHS.Value(ctx)
				if diags.HasErrors() {
					return nil
				}
				v, _ = v.Unmark()
				if ok, err := convert.Convert(v, cty.Bool); err == nil && ok.IsKnown() && !ok.IsNull() && ok.False() {
					e = x.LHS
				} else {
					e = x.RHS
				}
				continue
			case hclsyntax.OpEqual, hclsyntax.OpNotEqual, hclsyntax.OpLessThan, hclsyntax.OpLessThanOrEqual, hclsyntax.OpGreaterThan, hclsyntax.OpGreaterThanOrEqual:
				left, wrongs := x.LHS.Value(ctx)
				right, more := x.RHS.Value(ctx)
				if wrongs.HasErrors() || more.HasErrors() {
					return nil
				}
				return []string{"  LHS: " + valueText(left, 2), "  RHS: " + valueText(right, 2)}
			}
		}
		return nil
	}
}

// failedCondition reports whether a diagnostic is about a failed condition in the configuration,
// and its address: var.NAME for a validation.
func failedCondition(d *object.Diagnostic) (address string, ok bool) {
	if name, is := strings.CutPrefix(d.Summary, "Invalid value for variable \""); is {
		return "var." + strings.TrimSuffix(name, "\""), true
	}
	for _, end := range []string{" precondition failed", " postcondition failed", "Check block assertion failed"} {
		if strings.HasSuffix(d.Summary, end) {
			return d.Address, true
		}
	}
	return "", false
}

// Settle compares the diagnostics of a run with the expected ones: it removes expected failures and
// adds errors for missing ones. An unexpected failure of a check becomes an error.
func (x *Trial) Settle(found object.Diagnostics) object.Diagnostics {
	var out object.Diagnostics
	came := make([]bool, len(x.test.failures))
	matched := false
	for _, d := range found {
		if address, is := failedCondition(&d); is {
			expected := false
			for i, f := range x.test.failures {
				if address == f.address || strings.HasPrefix(address, f.address+"[") {
					came[i], expected = true, true
				}
			}
			if expected {
				continue
			}
			d.Severity = object.SeverityError
		}
		if x.test.ExpectError != "" && d.Severity == object.SeverityError && strings.Contains(flat(d.Summary+": "+d.Detail), flat(x.test.ExpectError)) {
			matched = true
			continue
		}
		out = append(out, d)
	}
	say := func(summary, detail string, args ...any) {
		at := x.test.Range
		d := object.Diagnostic{Severity: object.SeverityError, Summary: summary, Detail: fmt.Sprintf(detail, args...), Range: &at, Address: fmt.Sprintf("run %q", x.test.Name)}
		d.Quote(diag.Snippet(x.file.src.Data, at.Start.Byte))
		out = append(out, d)
	}
	for i, f := range x.test.failures {
		if came[i] {
			continue
		}
		if d := x.run.checkable(f); d != nil {
			out = append(out, x.file.convertFound(x.run, hcl.Diagnostics{d})...)
			continue
		}
		say("Missing expected failure", "%s was expected to fail a condition, but did not.", f.address)
	}
	if x.test.ExpectError != "" && !matched {
		say("Missing expected error", "An error with the text %q was expected, but there was none.", x.test.ExpectError)
	}
	return out
}

// flat returns a text without line breaks.
func flat(s string) string { return strings.Join(strings.Fields(s), " ") }

// checkable returns an error if the name of an expected failure is wrong.
func (r *run) checkable(f expectedFailure) *hcl.Diagnostic {
	root := f.path.RootName()
	name, at, named := syntax.Step(f.path, 1)
	var known []string
	switch root {
	case "var":
		known = keys(r.variables)
	case "check":
		known = keys(r.checks)
	case "output":
		known = keys(r.outputs)
	default:
		info, ok := object.Info(object.Kind(root))
		if !ok || !info.Declared {
			roots := append([]string{"var", "check", "output"}, slices.DeleteFunc(r.roots(), func(n string) bool { return n == "path" || n == "each" || n == "count" || n == "berth" || n == "local" })...)
			return diag.At(f.path.SourceRange(), "No such name", "Nothing of the name %s has conditions.%s", f.address, diag.Hint(root, roots, "Variables have, and checks, outputs and objects: var.replicas, check.quick, output.url, deployment.web."))
		}
		known = keys(r.byKind[info.Kind])
	}
	switch {
	case !named:
		return diag.At(f.path.SourceRange(), "Incomplete reference", "Name which one: %s.NAME.", root)
	case !slices.Contains(known, name):
		return diag.At(at, "No such name", "There is no %s in this configuration.%s", f.address, diag.Hint(name, known, among(known)))
	}
	return nil
}
