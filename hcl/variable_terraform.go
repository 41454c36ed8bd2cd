package hcl

import (
	"encoding/json"
	"slices"

	"github.com/hashicorp/hcl/v2"
	"github.com/zclconf/go-cty/cty"
	"github.com/zclconf/go-cty/cty/convert"
	ctyjson "github.com/zclconf/go-cty/cty/json"

	"github.com/berthdev/berth/hcl/internal/diag"
	"github.com/berthdev/berth/hcl/internal/syntax"
)

// terraformOutput is one member of what `terraform output -json` prints.
type terraformOutput struct {
	sensitive bool
	value     cty.Value
	valueAt   hcl.Range
}

// parseTerraformOutput returns false unless an attribute in JSON has the form of an output.
func parseTerraformOutput(src *syntax.Source, a *syntax.Attribute) (out terraformOutput, ok bool) {
	pairs, diags := hcl.ExprMap(a.Expr)
	if diags.HasErrors() {
		return out, false
	}
	members := map[string]hcl.Range{}
	for _, pair := range pairs {
		members[hcl.ExprAsKeyword(pair.Key)] = pair.Value.Range()
	}
	if json.Unmarshal(members["sensitive"].SliceBytes(src.Data), &out.sensitive) != nil {
		return out, false
	}
	t, err := ctyjson.UnmarshalType(members["type"].SliceBytes(src.Data))
	if err != nil {
		return out, false
	}
	out.valueAt = members["value"]
	text := out.valueAt.SliceBytes(src.Data)
	var plain ctyjson.SimpleJSONValue
	if json.Unmarshal(text, &plain) != nil {
		return out, false
	}
	// The type restores sets. It is ignored if an edit of the file has added or removed attributes.
	_, added := ctyjson.Unmarshal(text, t)
	typed, removed := convert.Convert(plain.Value, t)
	out.value = plain.Value
	if added == nil && removed == nil {
		out.value = typed
	}
	return out, true
}

// unwrapTerraformOutputs reports whether all attributes of a JSON file are outputs. If so, it replaces them with their
// values, and makes the variables of sensitive outputs sensitive.
func (r *run) unwrapTerraformOutputs(body *syntax.Body) bool {
	var outputs []terraformOutput
	for i := range body.Attrs {
		output, ok := parseTerraformOutput(body.Src, &body.Attrs[i])
		if !ok {
			return false
		}
		outputs = append(outputs, output)
	}
	for i, output := range outputs {
		a := &body.Attrs[i]
		switch v := r.variables[a.Name]; {
		case v == nil:
		case r.machines != nil || !v.acceptsWholeOutput(a):
			v.sensitive = v.sensitive || output.sensitive
			a.Expr, a.ExprAt = hcl.StaticExpr(output.value, output.valueAt), syntax.SpanOf(output.valueAt)
		case v.typ == cty.DynamicPseudoType && v.blk != nil:
			d := diag.At(v.blk.Body.Src.Range(v.blk.Head), "Terraform output for a variable without a type",
				"Variable %q receives the whole output from %s, so the value is in var.%[1]s.value. Give the variable a type to receive only the value.", v.name, body.Src.Name)
			d.Severity = hcl.DiagWarning
			r.diags = append(r.diags, d)
		}
	}
	return true
}

// acceptsWholeOutput reports whether the variable's type lets a stack unwrap an output itself, as var.NAME.value. Such stacks
// work with earlier releases, and must keep their meaning.
func (v *variable) acceptsWholeOutput(a *syntax.Attribute) bool {
	if v.typ.IsObjectType() && !slices.ContainsFunc([]string{"sensitive", "type", "value"}, v.typ.HasAttribute) {
		return false
	}
	whole, _ := a.Value(nil) // giveBody reports its mistakes
	_, problem := v.convert(whole)
	return problem == ""
}
