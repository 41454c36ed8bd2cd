package hcl

import (
	"fmt"
	"slices"
	"strings"

	"github.com/hashicorp/hcl/v2"
	"github.com/zclconf/go-cty/cty"
	"github.com/zclconf/go-cty/cty/convert"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/hcl/internal/diag"
	"github.com/berthdev/berth/hcl/internal/mark"
	"github.com/berthdev/berth/hcl/internal/syntax"
	"github.com/berthdev/berth/hcl/internal/values"
)

// condition is a precondition, a postcondition or an assertion of a check. It is evaluated after
// everything else in its directory, so it can refer to all of it and does not affect the order. If
// it refers to the forecast, it is evaluated once there is one.
type condition struct {
	node
	blk     *syntax.Block
	title   string // of the diagnostic when it fails
	warns   bool   // a check: its failure is a warning
	decl    *declaration
	datum   *datum
	cond    *syntax.Attribute
	message *syntax.Attribute
	each    bool
	count   bool
	self    bool // a postcondition: self refers to the object
	sides   bool // an assertion of a test: a failure shows both sides of a comparison
}

// pending is a condition that needs the forecast.
type pending struct {
	*condition
	run     *run
	ctx     *hcl.EvalContext
	address string
}

// readCondition reads the block of a condition. An incomplete one is kept, so that its references
// are checked, too.
func (r *run) readCondition(k *syntax.Block, c *condition, address string) {
	src := k.Body.Src
	c.blk = k
	c.node.address, c.node.src, c.node.at, c.node.body = address, src, k.Head, &k.Body
	if len(k.Labels) > 0 {
		r.wrong(src, k.Head, "Superfluous name", "A %s block takes no name: write %s { … }.", k.Kind, k.Kind)
	}
	known := []string{"condition", "error_message"}
	for i := range k.Body.Attrs {
		switch a := &k.Body.Attrs[i]; a.Name {
		case "condition":
			c.cond = a
		case "error_message":
			c.message = a
		default:
			r.wrong(src, a.NameAt, "Unknown attribute", "The attribute %q is not allowed in a %s block.%s", a.Name, k.Kind, diag.Hint(a.Name, known, "There are condition and error_message."))
		}
	}
	for i := range k.Body.Blocks {
		r.wrong(src, k.Body.Blocks[i].Head, "Unknown block", "A %s block accepts only condition and error_message.", k.Kind)
	}
	for _, name := range known {
		if k.Body.Lacks(name, known) {
			r.wrong(src, k.Head, "Missing attribute", "The attribute %q is required here.", name)
		}
	}
	r.conditions = append(r.conditions, c)
}

// isCondition reports whether a lifecycle block can have a block of this kind.
func isCondition(kind string) bool { return kind == "precondition" || kind == "postcondition" }

// readLifecycle reads the conditions of an object or a data block.
func (r *run) readLifecycle(k *syntax.Block, what string, c condition, address string) {
	for i := range k.Body.Blocks {
		l := &k.Body.Blocks[i]
		if l.Kind != "lifecycle" {
			continue
		}
		for j := range l.Body.Blocks {
			b := &l.Body.Blocks[j]
			if !isCondition(b.Kind) {
				continue // the reader of the lifecycle block reports it
			}
			x := c
			x.title, x.self = diag.Capital(what)+" "+b.Kind+" failed", b.Kind == "postcondition"
			x.each, x.count = k.Body.Attr("for_each") != nil, k.Body.Attr("count") != nil
			r.readCondition(b, &x, address)
		}
	}
}

// readCheck reads a check block, whose failed assertions are warnings.
func (r *run) readCheck(k *syntax.Block) {
	if !r.named(k, "check") {
		return
	}
	name, src := k.Labels[0], k.Body.Src
	if before := r.checks[name]; before != nil {
		r.duplicate(k, before, "check \""+name+"\"")
		return
	}
	r.checks[name] = k
	for i := range k.Body.Attrs {
		a := &k.Body.Attrs[i]
		r.wrong(src, a.NameAt, "Unknown attribute", "A check block has blocks assert { … } only, not the attribute %q.", a.Name)
	}
	n := 0
	for i := range k.Body.Blocks {
		b := &k.Body.Blocks[i]
		switch b.Kind {
		case "assert":
			n++
			r.readCondition(b, &condition{title: "Check block assertion failed", warns: true}, r.prefix+"check."+name)
		case "data":
			r.wrong(src, b.Head, "Unknown block", "A check block has no data of its own; put the data block beside it and refer to data.%s.", strings.Join(b.Labels, "."))
		default:
			r.wrong(src, b.Head, "Unknown block", "A check block has no block %q.%s", b.Kind, diag.Hint(b.Kind, []string{"assert"}, "There is assert."))
		}
	}
	if n == 0 {
		r.wrong(src, k.Head, "Missing block", "A check needs a block assert { condition = … error_message = … }.")
	}
}

// evaluateConditions evaluates the conditions of a directory. For those that refer to the forecast
// it reports only mistakes that can be found without one.
func (r *run) evaluateConditions() {
	for _, c := range r.conditions {
		r.link(&c.node, mentionsOf(c.body, nil, nil), rules{each: c.each, count: c.count, self: c.self, plan: r.resource == nil})
		r.add(c.diags) // each instance of a module finds the same mistakes, reported once
		bad := c.diags.HasErrors()
		for _, t := range slices.Concat(c.cond.Traversals(), c.message.Traversals()) {
			if d := r.foresees(t); d != nil {
				r.diags = append(r.diags, d)
				bad = true
			}
		}
		if bad || c.cond == nil || c.message == nil || c.hasFailedReference(r) {
			continue
		}
		ctx := r.context(&c.scope)
		evaluateIn := func(ctx *hcl.EvalContext, address string) {
			if r.skipsCondition(c.cond, ctx) {
				return
			}
			if c.scope.plan {
				unknown := ctx.NewChild()
				unknown.Variables = map[string]cty.Value{"plan": cty.DynamicVal}
				r.add(c.evaluate(unknown, address))
				r.pending = append(r.pending, pending{c, r, ctx, address})
				return
			}
			r.add(c.evaluate(ctx, address))
		}
		switch {
		case c.decl != nil:
			if c.decl.failed {
				continue
			}
			for _, in := range c.decl.instances {
				evaluateIn(c.with(in.context(ctx), func() cty.Value { return values.Of(in.object) }), in.address)
			}
		case c.datum != nil:
			if c.datum.failed {
				continue
			}
			for i, rep := range c.datum.reps {
				evaluateIn(c.with(rep.context(ctx), func() cty.Value { return c.datum.values[i] }), c.datum.address+rep.index)
			}
		default:
			evaluateIn(ctx, c.address)
		}
	}
}

// with adds self to the context of a postcondition.
func (c *condition) with(ctx *hcl.EvalContext, self func() cty.Value) *hcl.EvalContext {
	if !c.self {
		return ctx
	}
	child := ctx.NewChild()
	child.Variables = map[string]cty.Value{"self": self()}
	return child
}

// evaluate evaluates a condition. If its value is unknown, it does not count as failed.
func (c *condition) evaluate(ctx *hcl.EvalContext, address string) hcl.Diagnostics {
	say := func(summary, detail string) hcl.Diagnostics {
		d := diag.At(c.src.Range(c.cond.ExprAt), summary, "%s", detail)
		d.Extra = diag.About{Address: address}
		if c.warns {
			d.Severity = hcl.DiagWarning
		}
		return hcl.Diagnostics{d}
	}
	v, diags := c.cond.Value(ctx)
	if diags.HasErrors() {
		return diags
	}
	v, marks := v.Unmark()
	if s := mark.Selves(marks); len(s) > 0 {
		d := say("Condition on self", fmt.Sprintf("%s is known only inside the pod, so a condition cannot use it.", s[0].Reference()))
		d[0].Severity = hcl.DiagError
		return d
	}
	if s := mark.Secrets(marks); len(s) > 0 {
		d := say("Condition on a secret", fmt.Sprintf("The value of %s is known only on nodes, so a condition cannot use it. Check the variable that the value comes from.", s[0]))
		d[0].Severity = hcl.DiagError
		return d
	}
	ok, err := convert.Convert(v, cty.Bool)
	if err != nil || ok.IsNull() {
		d := say("Invalid condition", fmt.Sprintf("A condition must be true or false, not %s.", diag.Describe(v)))
		d[0].Severity = hcl.DiagError
		return d
	}
	if !ok.IsKnown() || ok.True() {
		return nil
	}
	msg, diags := c.message.Value(ctx)
	if diags.HasErrors() {
		return diags
	}
	detail := "The condition does not hold; its message is not shown because it holds a sensitive value."
	if !msg.ContainsMarked() {
		text, err := convert.Convert(msg, cty.String)
		if err != nil || text.IsNull() {
			d := diag.At(c.src.Range(c.message.ExprAt), "Invalid error_message", "An error_message must be a string, not %s.", diag.Describe(msg))
			return hcl.Diagnostics{d}
		}
		if text.IsKnown() {
			detail = text.AsString()
		}
	}
	if len(marks) == 0 {
		found := c.values(ctx)
		if c.sides {
			found = append(c.bothSides(ctx), found...)
		}
		if len(found) > 0 {
			detail += "\n\n" + strings.Join(found, "\n")
		}
	}
	return say(c.title, detail)
}

// values describes the single values that a condition refers to.
func (c *condition) values(ctx *hcl.EvalContext) []string {
	var out []string
	for _, t := range c.cond.Traversals() {
		v, diags := t.TraverseAbs(ctx)
		if diags.HasErrors() || v.ContainsMarked() || !v.IsWhollyKnown() || v.IsNull() || !v.Type().IsPrimitiveType() {
			continue
		}
		text, err := convert.Convert(v, cty.String)
		if err != nil {
			continue
		}
		shown := text.AsString()
		if v.Type() == cty.String {
			shown = fmt.Sprintf("%q", shown)
		}
		line := "  " + writtenTraversal(t) + " is " + shown
		if !slices.Contains(out, line) {
			out = append(out, line)
		}
	}
	return out
}

// writtenTraversal returns a reference as it is written in a configuration.
func writtenTraversal(t hcl.Traversal) string {
	var b strings.Builder
	for _, s := range t {
		switch s := s.(type) {
		case hcl.TraverseRoot:
			b.WriteString(s.Name)
		case hcl.TraverseAttr:
			b.WriteString("." + s.Name)
		case hcl.TraverseIndex:
			if s.Key.Type() == cty.String {
				fmt.Fprintf(&b, "[%q]", s.Key.AsString())
			} else {
				fmt.Fprintf(&b, "[%s]", s.Key.AsBigFloat().Text('f', -1))
			}
		}
	}
	return b.String()
}

// Judge evaluates the conditions that refer to the forecast, with the plan for the configuration.
// Errors mean that the plan must not be applied; warnings are failed checks.
func (c *Configuration) Judge(p *object.Plan) object.Diagnostics {
	var out hcl.Diagnostics
	seen := map[*run]cty.Value{}
	for _, x := range c.pending {
		v, ok := seen[x.run]
		if !ok {
			v = x.run.foreseen(p)
			seen[x.run] = v
		}
		ctx := x.ctx.NewChild()
		ctx.Variables = map[string]cty.Value{"plan": v}
		out = append(out, x.evaluate(ctx, x.address)...)
	}
	diags := fromHCL(out, c.Files)
	diags.Sort()
	return diags
}

// waiting returns the conditions of a run and its modules that need the forecast.
func (r *run) waiting() []pending {
	out := r.pending
	for _, name := range keys(r.calls) {
		for _, m := range r.calls[name].children {
			out = append(out, m.waiting()...)
		}
	}
	return out
}
