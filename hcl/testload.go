package hcl

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/hcl/v2"
	"github.com/zclconf/go-cty/cty"
	"github.com/zclconf/go-cty/cty/convert"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/hcl/internal/diag"
	"github.com/berthdev/berth/hcl/internal/syntax"
)

// TestLoadBlock is a load block of a run: the curve of an autoscaled workload, or the duration of a job.
type TestLoadBlock struct {
	Workload object.Ref // set by Trial.Loads
	Points   []TestPoint
	Repeat   time.Duration // zero if the last point holds
	Duration time.Duration // of each pod of a job

	kind     object.Kind
	name     string
	at       hcl.Range
	first    hcl.Range            // of the first point
	initial  map[string]bool      // the targets that the first point names
	mentions map[string]hcl.Range // where each target is first named
}

// TestPoint is the load of a workload from some time on.
type TestPoint struct {
	At   time.Duration // since the beginning of the run
	Ramp bool          // the load moves evenly from the previous point to this one
	// Totals are for all pods together, by the names of object.ScaleReading.Target. CPU is in thousandths of a core,
	// and memory in bytes. A target without an entry has no measurement.
	Totals map[string]float64
}

const (
	queryPrefix  = "prometheus."
	examplePoint = `{ at = "0s", cpu = "500m" }`
)

var testPointNames = []string{"at", "cpu", "memory", "prometheus", "ramp", "requests_per_second"}

// readLoad adds a load block to a run.
func (r *run) readLoad(t *TestRun, k *syntax.Block, vars map[string]cty.Value) {
	src := k.Body.Src
	if len(k.Labels) != 2 {
		r.wrong(src, k.Head, "Wrong number of names", "A load block names a kind and a workload: load \"deployment\" \"web\" { … }.")
		return
	}
	l := &TestLoadBlock{kind: object.Kind(k.Labels[0]), name: k.Labels[1], at: src.Range(k.Head), initial: map[string]bool{}, mentions: map[string]hcl.Range{}}
	if !slices.Contains(resultKinds, k.Labels[0]) {
		r.wrong(src, k.LabelsAt[0], "No such kind", "%q is not a kind that has a load.%s", l.kind, diag.Hint(k.Labels[0], resultKinds, among(resultKinds)))
		return
	}
	known := []string{"points", "repeat"} // the first is required
	if l.kind == object.KindJob {
		known = []string{"duration"}
	}
	for i := range k.Body.Blocks {
		r.wrong(src, k.Body.Blocks[i].Head, "Unknown block", "A load block has only attributes. %s", among(known))
	}
	before := len(r.diags)
	for i := range k.Body.Attrs {
		switch a := &k.Body.Attrs[i]; {
		case !slices.Contains(known, a.Name):
			r.wrong(src, a.NameAt, "Unknown attribute", "The load of a %s has no attribute %q.%s", l.kind, a.Name, diag.Hint(a.Name, known, among(known)))
		case a.Name == "points":
			r.readPoints(l, src, a, vars)
		case a.Name == "repeat":
			l.Repeat = r.testDuration(src, a, vars, time.Minute)
		default:
			l.Duration = r.testDuration(src, a, vars, 0)
		}
	}
	switch {
	case len(r.diags) > before:
	case k.Body.Attr(known[0]) == nil:
		r.wrong(src, k.Head, "Missing attribute", "The attribute %q is required here.", known[0])
	case l.Repeat > 0 && l.Repeat < l.Points[len(l.Points)-1].At:
		r.wrong(src, k.Body.Attr("repeat").ExprAt, "Invalid value", "The curve would repeat before its last point, which is at %s. Raise repeat.", object.Duration(l.Points[len(l.Points)-1].At))
	default:
		t.loads = append(t.loads, l)
	}
}

// readPoints reads the points of a curve, up to the first one with a mistake.
func (r *run) readPoints(l *TestLoadBlock, src *syntax.Source, a *syntax.Attribute, vars map[string]cty.Value) {
	v, ok := r.testValue(src, a, vars, nil)
	if !ok {
		return
	}
	v, _ = v.UnmarkDeep()
	if t := v.Type(); v.IsNull() || !v.IsWhollyKnown() || !t.IsTupleType() && !t.IsListType() || v.LengthInt() == 0 {
		r.wrong(src, a.ExprAt, "Invalid value", "points is a list of at least one point, such as [%s].", examplePoint)
		return
	}
	var written []hcl.Expression // empty if the list is computed
	if e, diags := a.Expression(src); !diags.HasErrors() {
		written, _ = hcl.ExprList(e)
	}
	for i, point := range v.AsValueSlice() {
		at := src.Range(a.ExprAt)
		if i < len(written) {
			at = written[i].Range()
		}
		if err := l.addPoint(point, at); err != nil {
			r.diags = append(r.diags, diag.At(at, "Invalid point", "Point %d: %s.", i+1, strings.TrimSuffix(err.Error(), ".")))
			return
		}
	}
}

// addPoint appends a point. It keeps the totals of the previous point that it does not name.
func (l *TestLoadBlock) addPoint(v cty.Value, at hcl.Range) error {
	fields, ok := entriesOf(v)
	if !ok || fields["at"] == cty.NilVal {
		return fmt.Errorf("a point is an object with a time and the load from then on, such as %s", examplePoint)
	}
	p, n := TestPoint{Totals: map[string]float64{}}, len(l.Points)
	if n > 0 {
		p.Totals = maps.Clone(l.Points[n-1].Totals)
	} else {
		l.first = at
	}
	for _, name := range keys(fields) {
		if err := l.setField(&p, name, fields[name], at); err != nil {
			return err
		}
	}
	switch {
	case n == 0 && p.At != 0:
		return fmt.Errorf("a curve begins with its run, so the first point must be at \"0s\", not at %s", object.Duration(p.At))
	case n == 0 && p.Ramp:
		return fmt.Errorf("a ramp leads from the previous point to this one, and there is none; set ramp at point %d", n+2)
	case n > 0 && p.At <= l.Points[n-1].At:
		return fmt.Errorf("%s is not after the previous point, which is at %s; order the points by their time since the beginning of the run", object.Duration(p.At), object.Duration(l.Points[n-1].At))
	}
	l.Points = append(l.Points, p)
	return nil
}

func (l *TestLoadBlock) setField(p *TestPoint, name string, v cty.Value, at hcl.Range) error {
	switch name {
	case "at":
		d, err := durationOf(v, 0)
		if p.At = d; err != nil {
			return fmt.Errorf("at: %w", err)
		}
	case "ramp":
		b, err := convert.Convert(v, cty.Bool)
		if err != nil || b.IsNull() {
			return fmt.Errorf("ramp must be true or false, not %s", diag.Describe(v))
		}
		p.Ramp = b.True()
	case "cpu", "memory", "requests_per_second":
		return l.setTotal(p, name, v, at)
	case "prometheus":
		results, ok := entriesOf(v)
		if !ok {
			return fmt.Errorf("prometheus has the results by the names of the targets, such as { queue = 100 }, not %s", diag.Describe(v))
		}
		for _, query := range keys(results) {
			if err := l.setTotal(p, queryPrefix+query, results[query], at); err != nil {
				return err
			}
		}
	default:
		return fmt.Errorf("a point has no %q. %s", name, strings.TrimSpace(diag.Hint(name, testPointNames, among(testPointNames))))
	}
	return nil
}

// setTotal sets the load for one target; null stands for a missing measurement.
func (l *TestLoadBlock) setTotal(p *TestPoint, target string, v cty.Value, at hcl.Range) error {
	if _, named := l.mentions[target]; !named {
		l.mentions[target], l.initial[target] = at, len(l.Points) == 0
	}
	if v.IsNull() {
		delete(p.Totals, target)
		return nil
	}
	x, err := totalOf(target, v)
	if err != nil {
		return fmt.Errorf("%s: %w", target, err)
	}
	p.Totals[target] = x
	return nil
}

func totalOf(target string, v cty.Value) (float64, error) {
	text, err := convert.Convert(v, cty.String)
	switch {
	case err != nil:
		return 0, fmt.Errorf("%s is not an amount", diag.Describe(v))
	case strings.HasPrefix(text.AsString(), "-"):
		return 0, fmt.Errorf("%s is negative; write 0 for no load, or null for a missing measurement", text.AsString())
	case text.AsString() == "0":
		return 0, nil
	case target == "cpu":
		var cpu object.CPU
		err = cpu.UnmarshalText([]byte(text.AsString()))
		return float64(cpu), err
	case target == "memory":
		var memory object.Bytes
		err = memory.UnmarshalText([]byte(text.AsString()))
		return float64(memory), err
	}
	if n, err := convert.Convert(v, cty.Number); err == nil {
		if x, _ := n.AsBigFloat().Float64(); !math.IsInf(x, 0) {
			return x, nil
		}
	}
	return 0, fmt.Errorf("%s is not a finite number", diag.Describe(v))
}

// entriesOf returns the entries of an object or a map.
func entriesOf(v cty.Value) (map[string]cty.Value, bool) {
	if t := v.Type(); v.IsNull() || !t.IsObjectType() && !t.IsMapType() {
		return nil, false
	}
	return v.AsValueMap(), true
}

// Loads returns the load blocks of the run, checked against the workloads that the cluster has while its time passes.
func (x *Trial) Loads(workloads []object.Workload) ([]TestLoadBlock, object.Diagnostics) {
	var out []TestLoadBlock
	var found hcl.Diagnostics
	for _, l := range x.test.loads {
		known := x.byName(l.kind, workloads)
		w := known[l.name]
		if w == nil {
			found = append(found, x.noWorkload(l.at, l.kind, l.name, known))
			continue
		}
		if slices.ContainsFunc(out, func(o TestLoadBlock) bool { return o.Workload == w.Ref() }) {
			found = append(found, diag.At(l.at, "Duplicate load", "This run has a load for %s already. Put all of it into one block.", w.Ref().Address()))
		} else if l.kind != object.KindJob {
			found = append(found, l.check(w)...)
		}
		resolved := *l
		resolved.Workload = w.Ref()
		out = append(out, resolved)
	}
	return out, x.file.convertFound(x.run, found)
}

// check compares a curve with the targets of its workload.
func (l *TestLoadBlock) check(w object.Workload) (out hcl.Diagnostics) {
	a, address := object.AutoscaleOf(w), w.Ref().Address()
	if a == nil {
		return hcl.Diagnostics{diag.At(l.at, "Load without effect", "%s has no autoscale block, so its load changes nothing. Add one, or remove this block.", address)}
	}
	targets := map[string]bool{"cpu": a.CPU > 0, "memory": a.Memory > 0, "requests_per_second": a.RequestsPerSecond > 0}
	var queries []string
	for i := range a.Queries {
		queries, targets[queryPrefix+a.Queries[i].Name] = append(queries, a.Queries[i].Name), true
	}
	for _, target := range keys(l.mentions) {
		if name, ok := strings.CutPrefix(target, queryPrefix); ok && !targets[target] {
			out = append(out, diag.At(l.mentions[target], "No such target", "The autoscale block of %s has no prometheus block %q.%s", address, name, diag.Hint(name, queries, among(queries))))
		}
	}
	if absent := slices.DeleteFunc(keys(targets), func(t string) bool { return !targets[t] || l.initial[t] }); len(absent) > 0 && len(out) == 0 {
		out = append(out, diag.At(l.first, "Incomplete load", "%s scales by %s. Give the first point a value for each target, or null for a missing measurement.", address, strings.Join(absent, " and ")))
	}
	return out
}
