package hcl

import (
	"slices"

	"github.com/hashicorp/hcl/v2"
	"github.com/hashicorp/hcl/v2/hclsyntax"
	"github.com/zclconf/go-cty/cty"

	"github.com/berthdev/berth/hcl/internal/diag"
	"github.com/berthdev/berth/hcl/internal/syntax"
)

// Variables can choose the source of a module, but cannot compute it. All candidates are therefore known
// without variables, and one lock file pins them for every environment.

// sourceChoices returns the strings that a source attribute can evaluate to, or nil if they are not constant.
func sourceChoices(a *syntax.Attribute) []string {
	if a == nil {
		return nil
	}
	if v, diags := a.Value(nil); !diags.HasErrors() && v.Type() == cty.String && v.IsKnown() && !v.IsNull() {
		return []string{v.AsString()}
	}
	of := func(e hcl.Expression) []string {
		part := *a
		part.Expr = e
		return sourceChoices(&part)
	}
	switch x := a.Expr.(type) {
	case *hclsyntax.ParenthesesExpr:
		return of(x.Expression)
	case *hclsyntax.ConditionalExpr:
		if yes, no := of(x.TrueResult), of(x.FalseResult); yes != nil && no != nil {
			return slices.Concat(yes, no)
		}
	}
	return nil
}

// sourceChooser evaluates a source attribute that has several choices. It returns "" if the choice is unknown.
type sourceChooser func(*syntax.Source, *syntax.Attribute) (string, *hcl.Diagnostic)

// chooseSource is the sourceChooser of a configuration. Modules are read before the variables are assigned, so
// it assigns them in a run of its own.
func (r *run) chooseSource(src *syntax.Source, a *syntax.Attribute) (string, *hcl.Diagnostic) {
	early := newRun(r.dir, r.opts)
	for i := range r.home.bodies {
		early.collectIf(&r.home.bodies[i], precedesCluster)
	}
	early.prepareSettings(r.home.path, r.opts)
	early.assign()
	v, ok := early.evaluateEarly(src, a, "the source of a module")
	switch {
	case ok:
		return v.AsString(), nil
	case r.opts.Unset || r.unset != nil:
		return "", nil
	}
	return "", diag.At(src.Range(a.ExprAt), "Invalid source", "The source cannot be chosen: %v.", early.whyUnresolved(a.Name))
}

// sourcesToRead returns the sources of a module block that have to be read. The block uses the last one.
func (l *library) sourcesToRead(from *directory, k *syntax.Block) ([]string, *hcl.Diagnostic) {
	src, a := k.Body.Src, k.Body.Attr("source")
	choices := sourceChoices(a)
	switch {
	case a == nil:
		return nil, diag.At(src.Range(k.Head), "Missing attribute", "A module block names its directory: source = \"./DIR\".")
	case choices == nil:
		return nil, diag.At(src.Range(a.ExprAt), "Invalid source", "The source of a module is a string without references, such as \"./web\", or a choice between such strings: var.next ? \"./web2\" : \"./web\".")
	case len(choices) > 1 && (from.path != l.root || l.texts != nil):
		return nil, diag.At(src.Range(a.ExprAt), "Invalid source", "Only a root configuration can choose between sources, because modules are read before their inputs are known.")
	case len(choices) > 1 && l.choose != nil:
		if chosen, problem := l.choose(src, a); problem != nil {
			return nil, problem
		} else if chosen != "" {
			return []string{chosen}, nil
		}
	}
	return choices, nil
}
