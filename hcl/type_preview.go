package hcl

import (
	"slices"

	"github.com/hashicorp/hcl/v2"
	"github.com/zclconf/go-cty/cty"
	"github.com/zclconf/go-cty/cty/function"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/plan"
)

var _ plan.Previewer = (*Types)(nil)

// Preview is Expand for an instance whose sensitive variables have stand-ins for their values. Conditions
// on them are not checked, and a function that refuses one returns an unknown value.
func (x *Types) Preview(t *object.ResourceType, in *object.Instance) (plan.Expansion, object.Diagnostics) {
	return x.expand(t, in, Options{standIns: true})
}

// lenientContext returns the functions of a context in the form that a preview uses.
func lenientContext(root *hcl.EvalContext) *hcl.EvalContext {
	all := make(map[string]function.Function, len(root.Functions))
	for name, fn := range root.Functions {
		if all[name] = fn; !slices.Contains(keepsSecrets, name) { // those take any string
			all[name] = lenient(fn)
		}
	}
	return &hcl.EvalContext{Functions: all}
}

// lenient returns a function whose result is unknown where fn refuses a sensitive argument.
func lenient(fn function.Function) function.Function {
	return function.New(&function.Spec{
		Description: fn.Description(), Params: fn.Params(), VarParam: fn.VarParam(), Type: function.StaticReturnType(cty.DynamicPseudoType),
		Impl: func(args []cty.Value, _ cty.Type) (cty.Value, error) {
			v, err := fn.Call(args)
			if err != nil && slices.ContainsFunc(args, hasSensitive) {
				return cty.DynamicVal.Mark(sensitiveMark{}), nil
			}
			return v, err
		},
	})
}

func hasSensitive(v cty.Value) bool {
	_, marks := v.UnmarkDeep()
	return isSensitive(marks)
}

// skipsCondition reports whether the value of a condition says nothing, because it comes from a stand-in.
func (r *run) skipsCondition(a *attribute, ctx *hcl.EvalContext) bool {
	if !r.opts.standIns {
		return false
	}
	return slices.ContainsFunc(a.traversals(), func(t hcl.Traversal) bool {
		v, diags := t.TraverseAbs(ctx)
		return !diags.HasErrors() && hasSensitive(v)
	})
}
