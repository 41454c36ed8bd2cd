package funcs

import (
	"github.com/hashicorp/hcl/v2/hclsyntax"
	"github.com/zclconf/go-cty/cty"
	"github.com/zclconf/go-cty/cty/function"

	"github.com/berthdev/berth/hcl/internal/mark"
)

// Only == and != accept strings, so the other operators refuse ciphertexts by themselves. The library's operators are
// changed in place because the JSON syntax parses expressions while it evaluates them, and exposes no tree to rewrite.
func init() {
	for _, op := range []*hclsyntax.Operation{hclsyntax.OpEqual, hclsyntax.OpNotEqual} {
		compare := op.Impl
		op.Impl = function.New(&function.Spec{
			Params: compare.Params(), Type: function.StaticReturnType(cty.Bool),
			Impl: func(args []cty.Value, _ cty.Type) (cty.Value, error) {
				if comparesPlainValue(args[0], args[1]) {
					return cty.DynamicVal, errCiphertext
				}
				return compare.Call(args)
			},
		})
	}
}

// comparesPlainValue reports whether the equality of two values could depend on the plain value of a ciphertext. That
// is known to be a string that is not empty.
func comparesPlainValue(a, b cty.Value) bool {
	if !mark.ContainsCiphertext(a) && !mark.ContainsCiphertext(b) {
		return false
	}
	if x, y := textOf(a), textOf(b); x != "" && y != "" {
		return x != y
	}
	left, right := elementsOf(a), elementsOf(b)
	if len(left) != len(right) {
		return false
	}
	for i := range left {
		if comparesPlainValue(left[i], right[i]) {
			return true
		}
	}
	return false
}
