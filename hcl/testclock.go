package hcl

import (
	"fmt"
	"slices"
	"time"

	"github.com/zclconf/go-cty/cty"
	"github.com/zclconf/go-cty/cty/convert"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/hcl/internal/diag"
	"github.com/berthdev/berth/hcl/internal/syntax"
)

const (
	// maxTestDays is by how much the runs of one file can advance its clock together.
	maxTestDays = 100
	maxTestTime = maxTestDays * 24 * time.Hour
)

// defaultTestStart is a Monday.
var defaultTestStart = time.Date(2024, time.January, 1, 0, 0, 0, 0, time.UTC)

// readClock reads the clock block of a file, which may be nil, after its runs.
func (r *run) readClock(f *TestFile, k *syntax.Block, vars map[string]cty.Value) {
	if k != nil || slices.ContainsFunc(f.Runs, func(t *TestRun) bool { return t.Advance > 0 }) {
		f.Start = defaultTestStart
	}
	if k == nil {
		return
	}
	src := k.Body.Src
	for i := range k.Body.Blocks {
		r.wrong(src, k.Body.Blocks[i].Head, "Unknown block", "A clock block has only the attribute start.")
	}
	for i := range k.Body.Attrs {
		a := &k.Body.Attrs[i]
		if a.Name != "start" {
			r.wrong(src, a.NameAt, "Unknown attribute", "A clock block has no attribute %q.%s", a.Name, diag.Hint(a.Name, []string{"start"}, "There is start."))
			continue
		}
		text, ok := r.testText(src, a, vars, nil)
		if !ok {
			continue
		}
		switch start, err := time.Parse(time.RFC3339, text); {
		case err != nil:
			r.wrong(src, a.ExprAt, "Invalid value", "%q is not a time in the form of RFC 3339. Write, for example, \"2027-03-01T08:00:00Z\" or \"2027-03-01T08:00:00+01:00\".", text)
		case start.Year() < 2000 || start.Year() > 2200:
			r.wrong(src, a.ExprAt, "Invalid value", "The clock can start in the years from 2000 to 2200, but not in %d.", start.Year())
		default:
			f.Start = start.UTC()
		}
	}
}

// testDuration returns the duration of an attribute, or least after an error.
func (r *run) testDuration(src *syntax.Source, a *syntax.Attribute, vars map[string]cty.Value, least time.Duration) time.Duration {
	v, ok := r.testValue(src, a, vars, nil)
	if !ok {
		return least
	}
	v, _ = v.UnmarkDeep()
	d, err := durationOf(v, least)
	if err != nil {
		r.wrong(src, a.ExprAt, "Invalid value", "%q: %v.", a.Name, err)
		return least
	}
	return d
}

func durationOf(v cty.Value, least time.Duration) (time.Duration, error) {
	text, err := convert.Convert(v, cty.String)
	if err != nil || text.IsNull() || !text.IsKnown() {
		return 0, fmt.Errorf("%s is not a duration such as \"2h\"", diag.Describe(v))
	}
	var d object.Duration
	if err := d.UnmarshalText([]byte(text.AsString())); err != nil {
		return 0, err
	}
	if d.D() < least || d.D() > maxTestTime {
		return 0, fmt.Errorf("%s is not from %s to %dd", text.AsString(), object.Duration(least), maxTestDays)
	}
	return d.D(), nil
}

// checkAdvance reports what does not go together with the time that a run lets pass. f has the runs before it.
func (r *run) checkAdvance(f *TestFile, t *TestRun, k *syntax.Block) {
	src, advance := k.Body.Src, k.Body.Attr("advance")
	if advance == nil {
		if len(t.loads) > 0 {
			r.diags = append(r.diags, diag.At(t.loads[0].at, "Load without time", "A load needs time to have an effect. Add advance = \"10m\" to the run."))
		}
		return
	}
	var earlier time.Duration
	for _, x := range f.Runs {
		earlier = min(earlier+x.Advance, maxTestTime+1)
	}
	if earlier <= maxTestTime && earlier+t.Advance > maxTestTime {
		r.wrong(src, advance.ExprAt, "Too much time", "The runs of a file can advance its clock by %d days in total. Move this run into another file, whose clock block can start later.", maxTestDays)
	}
	if a := k.Body.Attr("expect_refusals"); a != nil {
		r.wrong(src, a.NameAt, "Run cannot advance the clock", "A run ends when a policy refuses it. Move advance into a run of its own.")
		return
	}
	if t.Plans() {
		return
	}
	for _, name := range []string{"command", "lose", "max_outage", "drain"} {
		if a := k.Body.Attr(name); a != nil {
			r.wrong(src, a.NameAt, "A plan takes no time", "A run with advance makes a plan only to apply it. Set command = \"apply\", or move %s into a run of its own.", name)
			return
		}
	}
	if i := slices.IndexFunc(k.Body.Blocks, func(b syntax.Block) bool { return b.Kind == "variables" }); i >= 0 {
		r.wrong(src, k.Body.Blocks[i].Head, "Variables without effect", "This run only lets time pass. Add command = \"apply\" to apply the configuration with these variables first.")
	}
}
