package funcs

import (
	"strings"

	"github.com/hashicorp/hcl/v2"
	"github.com/hashicorp/hcl/v2/ext/customdecode"
	"github.com/hashicorp/hcl/v2/hclsyntax"
	"github.com/zclconf/go-cty/cty"
	"github.com/zclconf/go-cty/cty/function"

	"github.com/berthdev/berth/hcl/internal/mark"
)

// attempting returns can() or try() without one effect: the refusal to compute with a secret must
// not count as a failure, since regex() of a placeholder fails whatever the secret's value is.
func attempting(fn function.Function) function.Function {
	return function.New(&function.Spec{
		Description: fn.Description(), Params: fn.Params(), VarParam: fn.VarParam(),
		Type: func(args []cty.Value) (cty.Type, error) {
			for i, a := range args {
				_, diags := customdecode.ExpressionClosureFromVal(a).Value()
				if !diags.HasErrors() {
					break
				}
				for _, d := range diags {
					if aboutCiphertext(d) {
						return cty.DynamicPseudoType, function.NewArgError(i, errCiphertext)
					}
					if s := aboutPlaceholder(d); s != "" {
						return cty.DynamicPseudoType, function.NewArgErrorf(i, "the value of %s is not known here, so it cannot be found out whether this works; look at the variable that the value comes from", s)
					}
				}
			}
			return fn.ReturnTypeForValues(args)
		},
		Impl: func(args []cty.Value, _ cty.Type) (cty.Value, error) { return fn.Call(args) },
	})
}

// aboutPlaceholder returns the secret or value of self that an error is about, or "".
func aboutPlaceholder(d *hcl.Diagnostic) string {
	if d.Severity != hcl.DiagError || d.Expression == nil {
		return ""
	}
	v, diags := d.Expression.Value(d.EvalContext)
	if diags.HasErrors() {
		return ""
	}
	_, marks := v.UnmarkDeep()
	return mark.Placeholder(marks)
}

// aboutCiphertext reports whether an error might not occur with the plain value of a ciphertext: a function or operator
// has refused it, or it was used as a key, a number or a bool.
func aboutCiphertext(d *hcl.Diagnostic) bool {
	if refusesCiphertext(d.Detail) {
		return true
	}
	operand := d.Expression
	converts := strings.Contains(d.Detail, "number") || strings.Contains(d.Detail, "bool")
	if index, ok := operand.(*hclsyntax.IndexExpr); ok && d.Summary == "Invalid index" {
		operand = index.Key
	} else if operand == nil || !converts {
		return false
	}
	v, diags := operand.Value(d.EvalContext)
	return !diags.HasErrors() && v.Type() == cty.String && mark.ContainsCiphertext(v)
}
