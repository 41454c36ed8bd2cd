package hcl

import (
	"github.com/hashicorp/hcl/v2/ext/typeexpr"
	"github.com/zclconf/go-cty/cty"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/object/schema"
	"github.com/berthdev/berth/hcl/internal/values"
)

// TypeOf returns a resource type as the configuration in a directory knows it: its own, or that of
// Options.Types. The rest of the configuration need not be valid.
func TypeOf(dir, name string, o Options) (*object.ResourceType, error) {
	r := newRun(dir, o)
	if bodies := r.read(); bodies != nil {
		if _, ok := r.library(bodies, nil); ok {
			_ = r.lib.readTypes(Options{}) // a type with mistakes may be another one
			if t := r.lib.types[name]; t != nil {
				return t.object, nil
			}
		}
	}
	t, err := o.Types(name)
	return t.ResourceType, err
}

// FieldsOf returns the variables that an instance of a resource type can set, and its outputs.
func FieldsOf(t *object.ResourceType) (variables, outputs []schema.Element, err error) {
	c := compile(t, "")
	if c.broken.HasErrors() {
		return nil, nil, object.Errorf(object.CodeInvalid, t.Ref(), "its module has errors: %w", c.broken)
	}
	for _, name := range c.settable() {
		v := c.variables[name]
		e := schema.Element{Name: name, Type: typeexpr.TypeString(v.typ.WithoutOptionalAttributesDeep()), Doc: v.description, Required: v.def == cty.NilVal}
		if v.sensitive {
			e.Type = "sensitive " + e.Type
		} else if v.def != cty.NilVal && v.def.IsWhollyKnown() {
			e.Default = string(values.ToJSON(v.def, v.typ))
		}
		variables = append(variables, e)
	}
	for _, name := range keys(c.home.outputs) {
		e := schema.Element{Name: name}
		if a := c.home.outputs[name].Body.Attr("description"); a != nil {
			if v, diags := a.Value(nil); !diags.HasErrors() {
				e.Doc = values.Text(v)
			}
		}
		outputs = append(outputs, e)
	}
	return variables, outputs, nil
}
