package hcl

import (
	"cmp"

	"github.com/zclconf/go-cty/cty"
	"github.com/zclconf/go-cty/cty/convert"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/hcl/internal/diag"
	"github.com/berthdev/berth/hcl/internal/syntax"
)

// readLoss reads the options of a run that plans a loss. It returns the attribute that makes it such a run, or nil.
func (r *run) readLoss(t *TestRun, k *syntax.Block, vars map[string]cty.Value) *syntax.Attribute {
	src := k.Body.Src
	lose, limit, zones := k.Body.Attr("lose"), k.Body.Attr("max_outage"), k.Body.Attr("lose_zones")
	if zones != nil && (limit == nil || lose != nil) {
		r.wrong(src, zones.NameAt, "Attribute without effect", "lose_zones adds the zones to a run that tries each machine. Set max_outage, and omit lose.")
	}
	if lose == nil && limit == nil {
		return nil
	}
	if lose == nil && t.Apply {
		r.wrong(src, limit.NameAt, "Nothing to apply", "A run with max_outage tries the loss of each machine, and cannot be applied. Move max_outage into a run after this one.")
	}
	t.Loss = &object.LossOptions{Zones: zones != nil && r.testBool(src, zones, vars, nil)}
	if limit != nil {
		t.Loss.MaxOutage = new(object.Duration(r.testDuration(src, limit, vars, 0)))
	}
	return cmp.Or(lose, limit)
}

func (r *run) testBool(src *syntax.Source, a *syntax.Attribute, vars, more map[string]cty.Value) bool {
	v, ok := r.testValue(src, a, vars, more)
	if !ok {
		return false
	}
	b, err := convert.Convert(v, cty.Bool)
	if err != nil || b.IsNull() || !b.IsKnown() {
		r.wrong(src, a.ExprAt, "Invalid value", "%q must be true or false, not %s.", a.Name, diag.Describe(v))
		return false
	}
	return b.True()
}
