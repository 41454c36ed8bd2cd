package limit

import (
	"errors"
	"fmt"
	"reflect"

	"github.com/hashicorp/hcl/v2"
	"github.com/hashicorp/hcl/v2/hclsyntax"
	"github.com/zclconf/go-cty/cty"
	"github.com/zclconf/go-cty/cty/function"

	"github.com/berthdev/berth/hcl/internal/diag"
)

// Limits for expressions. Without them, a mistake such as an additional digit could keep the
// machine busy for hours or use all of its memory.
const (
	MaxElements  = 1_000_000 // results of setproduct and fileset
	MaxText      = 64 << 20  // bytes of a text, and of a file that is read
	MaxSource    = 1 << 30   // bytes of a configuration or variable file
	mostSteps    = 1_000_000 // iterations of nested "for" loops in one expression
	mostParts    = 1_000_000 // values within a local value, including nested ones
	mostExponent = 1 << 14   // of a number, base 2
)

// HugeNumber reports whether a value is a number with so many digits that formatting it takes long.
func HugeNumber(v cty.Value) bool {
	if v.Type() != cty.Number || !v.IsKnown() || v.IsNull() {
		return false
	}
	exponent := v.AsBigFloat().MantExp(nil) // 0 for infinity
	return exponent > mostExponent || exponent < -mostExponent
}

// Exceeded returns how a value exceeds the limits; "" if it does not.
func Exceeded(v cty.Value) (problem string) {
	parts, text := 0, 0
	_ = cty.Walk(v, func(_ cty.Path, v cty.Value) (bool, error) {
		v, _ = v.Unmark() // UnmarkDeep would copy the whole value, however large it is
		parts++
		switch t := v.Type(); {
		case v.IsNull() || !v.IsKnown():
		case t == cty.Number && v.AsBigFloat().IsInf():
			problem = "a number is infinite"
		case HugeNumber(v):
			problem = "a number has too many digits"
		case t == cty.String:
			text += len(v.AsString())
		}
		if text > MaxText {
			problem = fmt.Sprintf("its strings have more than %d MiB", MaxText>>20)
		} else if parts > mostParts {
			problem = fmt.Sprintf("it has more than %d parts", mostParts)
		}
		if problem != "" {
			return false, errTooLarge
		}
		return true, nil
	})
	return problem
}

var errTooLarge = errors.New("too large")

// Elements returns the number of elements of a collection, or 0 for other values.
func Elements(v cty.Value) int {
	if v, _ = v.Unmark(); !v.IsKnown() || v.IsNull() || !v.CanIterateElements() {
		return 0
	}
	return v.LengthInt()
}

// Prepare prepares an expression for Evaluate: nested "for" loops count their iterations, and a
// division by zero is an error. It reports whether there are such loops, and returns diagnostics
// for numbers with too many digits and for what look like arguments of a shell.
func Prepare(e hclsyntax.Expression) (found bool, diags hcl.Diagnostics) {
	if _, reference := e.(*hclsyntax.ScopeTraversalExpr); reference { // the usual case
		return false, nil
	}
	var w loopWalker
	_ = hclsyntax.Walk(e, &w)
	return w.found, w.diags
}

// divide is the operator /, which returns infinity in hclsyntax.
var divide = &hclsyntax.Operation{Type: cty.Number, Impl: function.New(&function.Spec{
	Params: hclsyntax.OpDivide.Impl.Params(), Type: function.StaticReturnType(cty.Number),
	Impl: func(args []cty.Value, _ cty.Type) (cty.Value, error) {
		if args[1].RawEquals(cty.Zero) {
			return cty.DynamicVal, errors.New("it is divided by zero")
		}
		return hclsyntax.OpDivide.Impl.Call(args)
	},
})}

type loopWalker struct {
	inside int
	found  bool
	diags  hcl.Diagnostics
}

// Enter implements hclsyntax.Walker.
func (w *loopWalker) Enter(n hclsyntax.Node) hcl.Diagnostics {
	switch n := n.(type) {
	case *hclsyntax.LiteralValueExpr:
		if HugeNumber(n.Val) {
			w.diags = append(w.diags, diag.At(n.SrcRange, "Number too large", "The number has too many digits to compute with it."))
		}
	case *hclsyntax.TemplateWrapExpr:
		w.argument(n.Wrapped)
	case *hclsyntax.TemplateExpr:
		for _, part := range n.Parts {
			w.argument(part)
		}
	case *hclsyntax.BinaryOpExpr:
		if n.Op == hclsyntax.OpDivide {
			n.Op = divide
		}
	case *hclsyntax.ForExpr:
		if w.inside++; w.inside > 1 {
			w.found = true
			n.CollExpr = &loop{hclsyntax.ParenthesesExpr{Expression: n.CollExpr, SrcRange: n.CollExpr.Range()}}
		}
	}
	return nil
}

// argument warns about ${1}, which is the first argument in a shell, but the number 1 here.
func (w *loopWalker) argument(e hclsyntax.Expression) {
	if n, ok := e.(*hclsyntax.LiteralValueExpr); ok && n.Val.Type() == cty.Number {
		digits := n.Val.AsBigFloat().Text('f', -1)
		d := diag.At(n.SrcRange, "Number in a template", "This is nothing but the text %s, which needs no ${…}. %s", digits, diag.EscapeHint("${"+digits+"}"))
		d.Severity = hcl.DiagWarning
		w.diags = append(w.diags, d)
	}
}

// Exit implements hclsyntax.Walker.
func (w *loopWalker) Exit(n hclsyntax.Node) hcl.Diagnostics {
	if _, ok := n.(*hclsyntax.ForExpr); ok {
		w.inside--
	}
	return nil
}

// loop is the collection of a nested "for".
type loop struct{ hclsyntax.ParenthesesExpr }

// stepsTaken is the name of the counter in a context; it is not a valid name in configurations.
const stepsTaken = " steps"

var counterType = cty.Capsule("steps", reflect.TypeFor[int]())

// Evaluate returns the value of an expression that Prepare has prepared.
func Evaluate(e hcl.Expression, ctx *hcl.EvalContext) (v cty.Value, diags hcl.Diagnostics) {
	defer func() {
		switch r := recover().(type) {
		case nil:
		case tooManySteps:
			v, diags = cty.DynamicVal, hcl.Diagnostics{r.Diagnostic}
		default:
			panic(r)
		}
	}()
	child := ctx.NewChild()
	child.Variables = map[string]cty.Value{stepsTaken: cty.CapsuleVal(counterType, new(int))}
	return e.Value(child)
}

// tooManySteps ends an evaluation by a panic, since a "for" continues after an error.
type tooManySteps struct{ *hcl.Diagnostic }

// Value implements hcl.Expression.
func (l *loop) Value(ctx *hcl.EvalContext) (cty.Value, hcl.Diagnostics) {
	v, diags := l.ParenthesesExpr.Value(ctx)
	if diags.HasErrors() {
		return v, diags
	}
	for c := ctx; c != nil; c = c.Parent() {
		if n, ok := c.Variables[stepsTaken]; ok {
			steps := n.EncapsulatedValue().(*int)
			if *steps += Elements(v); *steps > mostSteps {
				panic(tooManySteps{diag.At(l.SrcRange, "Too many steps", "\"for\" inside of \"for\" takes more than %d steps here.", mostSteps)})
			}
			break
		}
	}
	return v, diags
}
