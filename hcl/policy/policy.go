package policy

import (
	"slices"
	"strconv"

	hcl2 "github.com/hashicorp/hcl/v2"
	"github.com/hashicorp/hcl/v2/hclsyntax"
	"github.com/zclconf/go-cty/cty"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/hcl"
)

// Rule is a compiled rule of a policy.
type Rule struct {
	Name        string
	Enforcement string   // see object.Enforcements
	Kinds       []string // kinds of changes that it applies to; empty: all
	Actions     []string // create, update, delete; empty: all of these; exec: commands in pods

	where, condition, message hcl2.Expression // where may be nil
	each                      bool            // it is evaluated for every change
	foresees                  bool            // it refers to the forecast
	counts                    bool            // and to more of it than its outcome
}

// Policy has the rules of one file.
type Policy struct {
	Name  string
	Rules []Rule
}

// forecastAttributes are the attributes of plan that need a forecast.
var forecastAttributes = []string{"outcome", "duration", "pods_started", "pods_stopped", "lowest", "placements", "unplaced", "autoscaled", "preempted", "pods_preempted", "blocked"}

var planAttributes = append([]string{"stack", "author", "cause", "changes"}, forecastAttributes...)

var changeAttributes = []string{"address", "kind", "name", "namespace", "action", "replaces", "wave", "before", "after"}

var actions = []string{string(object.OpCreate), string(object.OpUpdate), string(object.OpDelete), object.ActionExec}

var ruleSchema = &hcl2.BodySchema{Attributes: []hcl2.AttributeSchema{
	{Name: "enforcement", Required: true}, {Name: "kinds"}, {Name: "actions"}, {Name: "where"},
	{Name: "condition", Required: true}, {Name: "error_message", Required: true},
}}

// Compile compiles the source of a policy and returns all mistakes in it. If one of them is an
// error, there are no rules: a policy is never enforced partially. file is the file name in
// diagnostics.
func Compile(name, file string, source []byte) (*Policy, object.Diagnostics) {
	text, diags := hcl.Text(source, file)
	files := map[string][]byte{file: text}
	if diags.HasErrors() {
		return nil, hcl.Diagnose(diags, files)
	}
	body, diags := hcl.ParseNative(text, file)
	if diags.HasErrors() {
		return nil, hcl.Diagnose(diags, files)
	}
	p := &Policy{Name: name}
	for _, a := range body.Attributes {
		diags = append(diags, wrong(a.NameRange, "Unknown attribute", "A policy file has only rule blocks: rule \"NAME\" { … }."))
	}
	seen := map[string]bool{}
	for _, b := range body.Blocks {
		switch {
		case b.Type != "rule":
			diags = append(diags, wrong(b.TypeRange, "Unknown block", "A policy file has only rule blocks, not %s.%s", b.Type, hcl.Hint(b.Type, []string{"rule"}, "")))
			continue
		case len(b.Labels) != 1 || !hclsyntax.ValidIdentifier(b.Labels[0]):
			diags = append(diags, wrong(b.DefRange(), "Invalid name", "A rule has one name of letters, digits and underscores: rule \"no_latest\" { … }."))
			continue
		case seen[b.Labels[0]]:
			diags = append(diags, wrong(b.DefRange(), "Duplicate rule", "There is a rule %q already.", b.Labels[0]))
		}
		seen[b.Labels[0]] = true
		r, found := compileRule(b)
		diags = append(diags, found...)
		p.Rules = append(p.Rules, r)
	}
	if len(body.Blocks) == 0 && len(diags) == 0 {
		diags = append(diags, wrong(body.SrcRange, "No rules", "The policy has no rule. Write rule \"NAME\" { enforcement = \"hard\", condition = …, error_message = … }."))
	}
	slices.SortStableFunc(diags, func(a, b *hcl2.Diagnostic) int { return start(a) - start(b) })
	out := hcl.Diagnose(diags, files)
	if out.HasErrors() {
		return nil, out
	}
	return p, out
}

func start(d *hcl2.Diagnostic) int {
	if d.Subject == nil {
		return 0
	}
	return d.Subject.Start.Byte
}

func compileRule(b *hclsyntax.Block) (Rule, hcl2.Diagnostics) {
	r := Rule{Name: b.Labels[0]}
	content, diags := b.Body.Content(ruleSchema)
	for name, a := range content.Attributes {
		switch name {
		case "enforcement":
			var words []string
			words, diags = texts(a, object.Enforcements, diags)
			if len(words) == 1 {
				r.Enforcement = words[0]
			} else if len(words) > 1 {
				diags = append(diags, wrong(a.Expr.Range(), "Invalid enforcement", "A rule is either advisory, soft or hard."))
			}
		case "actions":
			r.Actions, diags = texts(a, actions, diags)
		case "kinds":
			known := []string{anyWorkload}
			for _, k := range object.Kinds() {
				if k.Declared {
					known = append(known, string(k.Kind))
				}
			}
			r.Kinds, diags = texts(a, append(known, instanceKinds(a.Expr)...), diags)
			r.Kinds = withWorkloads(r.Kinds)
		case "where":
			r.where = a.Expr
		case "condition":
			r.condition = a.Expr
		case "error_message":
			r.message = a.Expr
		}
	}
	r.each = len(r.Kinds) > 0 || len(r.Actions) > 0 || r.where != nil
	functions := hcl.PureFunctions()
	for _, e := range []hcl2.Expression{r.where, r.condition, r.message} {
		if e == nil {
			continue
		}
		for _, t := range e.Variables() {
			found := r.refers(t)
			if found != nil {
				diags = append(diags, found)
			}
		}
		n, ok := e.(hclsyntax.Node)
		if !ok {
			continue
		}
		diags = append(diags, hclsyntax.VisitAll(n, func(n hclsyntax.Node) hcl2.Diagnostics {
			call, ok := n.(*hclsyntax.FunctionCallExpr)
			if !ok || known(functions, call.Name) {
				return nil
			}
			return hcl2.Diagnostics{wrong(call.NameRange, "Unknown function", "A policy cannot call %s(): it has the functions of configuration but those that read files, templates or the clock.%s", call.Name, hcl.Hint(call.Name, names(functions), ""))}
		})...)
	}
	return r, diags
}

// instanceKinds returns the texts in a list that are kinds of instances of resource types, whether there is
// such a type or not: policies may be older than the types.
func instanceKinds(list hcl2.Expression) []string {
	exprs, bad := hcl2.ExprList(list)
	if bad.HasErrors() {
		exprs = []hcl2.Expression{list}
	}
	var out []string
	for _, e := range exprs {
		if v, bad := e.Value(nil); !bad.HasErrors() && !v.IsNull() && v.Type() == cty.String && object.IsName(object.Kind(v.AsString()).Type()) {
			out = append(out, v.AsString())
		}
	}
	return out
}

// anyWorkload stands for all kinds with pods.
const anyWorkload = "workload"

// withWorkloads adds all kinds with pods if kinds contains anyWorkload or all such kinds of the
// first release: such a rule is meant for all workloads, including kinds that were added later.
func withWorkloads(kinds []string) []string {
	all := slices.Contains(kinds, anyWorkload) || !slices.ContainsFunc(object.Workloads(), func(k object.Kind) bool {
		return k.Since() == 1 && !slices.Contains(kinds, string(k))
	})
	if !all {
		return kinds
	}
	for _, k := range object.Workloads() {
		if !slices.Contains(kinds, string(k)) {
			kinds = append(kinds, string(k))
		}
	}
	return kinds
}

// refers checks the names in a reference of a rule, and notes what the rule depends on.
func (r *Rule) refers(t hcl2.Traversal) *hcl2.Diagnostic {
	attributes := planAttributes
	switch t.RootName() {
	case "change":
		r.each, attributes = true, changeAttributes
	case "plan":
	default:
		return wrong(t.SourceRange(), "Unknown reference", "A rule sees change and plan, not %s.%s", t.RootName(), hcl.Hint(t.RootName(), []string{"change", "plan"}, ""))
	}
	if len(t) == 1 {
		r.foresees = r.foresees || t.RootName() == "plan"
		r.counts = r.counts || t.RootName() == "plan"
		return nil
	}
	var name string
	switch s := t[1].(type) {
	case hcl2.TraverseAttr:
		name = s.Name
	case hcl2.TraverseIndex:
		if s.Key.Type() == cty.String {
			name = s.Key.AsString()
		}
	}
	if !slices.Contains(attributes, name) {
		return wrong(t[1].SourceRange(), "Unknown attribute", "%s has no attribute %q.%s", t.RootName(), name, hcl.Hint(name, attributes, ""))
	}
	if t.RootName() == "plan" && slices.Contains(forecastAttributes, name) {
		r.foresees, r.counts = true, r.counts || name != "outcome"
	}
	return nil
}

// texts returns the values of an attribute, which is a text or a list of texts, each one of known.
func texts(a *hcl2.Attribute, known []string, diags hcl2.Diagnostics) ([]string, hcl2.Diagnostics) {
	exprs, one := []hcl2.Expression{a.Expr}, true
	if list, bad := hcl2.ExprList(a.Expr); !bad.HasErrors() {
		exprs, one = list, false
	}
	var out []string
	for _, e := range exprs {
		v, bad := e.Value(nil)
		if bad.HasErrors() || v.IsNull() || v.Type() != cty.String {
			diags = append(diags, wrong(e.Range(), "Invalid "+a.Name, "%s is written out: %s.", a.Name, strconv.Quote(known[0])))
			continue
		}
		if w := v.AsString(); slices.Contains(known, w) {
			out = append(out, w)
		} else {
			diags = append(diags, wrong(e.Range(), "Unknown value", "%s is not %q.%s", a.Name, w, hcl.Hint(w, known, "It is one of "+quoted(known)+".")))
		}
	}
	if !one && len(exprs) == 0 {
		diags = append(diags, wrong(a.Expr.Range(), "Empty list", "%s names at least one; leave it out for all.", a.Name))
	}
	return out, diags
}
