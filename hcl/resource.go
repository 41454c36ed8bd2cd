package hcl

import (
	"slices"
	"strings"

	"github.com/hashicorp/hcl/v2"
	"github.com/zclconf/go-cty/cty"
	"github.com/zclconf/go-cty/cty/convert"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/hcl/internal/decode"
	"github.com/berthdev/berth/hcl/internal/diag"
	"github.com/berthdev/berth/hcl/internal/mark"
	"github.com/berthdev/berth/hcl/internal/syntax"
	"github.com/berthdev/berth/hcl/internal/values"
)

// resourceAttributes are the attributes of a resource block besides the variables of its type.
var resourceAttributes = append([]string{"namespace"}, instanceAttributes...)

// readResource reads a resource block, which declares an instance of a resource type.
func (r *run) readResource(k *syntax.Block) {
	src := k.Body.Src
	if len(k.Labels) != 2 {
		r.wrong(src, k.Head, "Wrong number of names", "A resource block names a type and itself: resource \"webapp\" \"shop\" { … }.")
		return
	}
	typ, name := k.Labels[0], k.Labels[1]
	info, _ := object.Info(object.InstanceKind(typ)) // every one exists
	if before := r.byKind[info.Kind][name]; before != nil {
		r.duplicate(k, before.blk, "resource \""+typ+"\" \""+name+"\"")
		return
	}
	d := r.declaration(k, info, name)
	if r.lib != nil { // Identify reads no types
		d.typ = r.lib.types[typ]
		d.failed = d.typ == nil // it was reported
	}
}

// checkResource reports attributes of a resource block that its type does not have, and missing ones.
func (r *run) checkResource(d *declaration) {
	t, src := d.typ, d.src
	say := func(at syntax.Span, summary, detail string, args ...any) {
		d.diags = append(d.diags, diag.At(src.Range(at), summary, detail, args...))
		d.failed = true
	}
	name := t.object.Name
	settable := t.settable()
	for i := range d.blk.Body.Attrs {
		a := &d.blk.Body.Attrs[i]
		switch {
		case slices.Contains(resourceAttributes, a.Name):
		case a.Name == "name":
			say(a.NameAt, "Name is set by the block label", "An instance is named by its block: resource %q \"NAME\" { … }. Its type reads that as var.name.", name)
		case t.object.Controlled(a.Name):
			say(a.NameAt, "Variable of the controller", "%s is written by the controller of %s%s, and cannot be set here.", a.Name, name, comma(t.object.Spec.Controller))
		case t.variables[a.Name] == nil:
			known := slices.Concat(settable, resourceAttributes)
			slices.Sort(known)
			say(a.NameAt, "Unknown attribute", "A %s has no variable %q.%s", name, a.Name, diag.Hint(a.Name, known, "There are: "+strings.Join(settable, ", ")+"."))
		}
	}
	for i := range d.blk.Body.Blocks {
		k := &d.blk.Body.Blocks[i]
		switch {
		case k.Kind == "lifecycle": // see lifecycle
		case t.variables[k.Kind] != nil:
			say(k.Head, "An attribute is needed", "%q is a variable of %s: write %s = … with an equals sign.", k.Kind, name, k.Kind)
		default:
			say(k.Head, "Unknown block", "A resource block has lines NAME = VALUE, and lifecycle. There is no block %q.", k.Kind)
		}
	}
	for _, v := range settable {
		if t.variables[v].def == cty.NilVal && !t.variables[v].failed && !d.blk.Body.HasBlock(v) && d.blk.Body.Lacks(v, slices.Concat(settable, resourceAttributes)) {
			say(d.blk.Head, "Missing attribute", "A %s needs %q%s.", name, v, purpose(t.variables[v]))
		}
	}
}

// comma returns a text behind a comma, or nothing.
func comma(text string) string {
	if text == "" {
		return ""
	}
	return ", " + text
}

// purpose returns a variable's description for the end of a sentence.
func purpose(v *variable) string {
	if v.description == "" {
		return ""
	}
	return ": " + strings.TrimSuffix(v.description, ".")
}

// instantiateResource sets the variables of an instance. It can be called concurrently.
func (r *run) instantiateResource(d *declaration, in *instance, ctx *hcl.EvalContext) {
	ctx = in.context(ctx)
	work := &decode.Decoder{Address: in.address, Broken: d.broken}
	o := in.object.(*object.Instance)
	r.meta(d, in, ctx, work, func(name string) bool { return name == "namespace" || name == "lifecycle" })
	for i := range d.blk.Body.Attrs {
		a := &d.blk.Body.Attrs[i]
		v := d.typ.variables[a.Name]
		if v == nil || v.failed || slices.Contains(resourceAttributes, a.Name) {
			continue
		}
		at := decode.PathTo(a.Name)
		if val, ok := work.Eval(d.src, a, ctx, at); ok {
			setVariable(work, o, v, val, d.src, a.ExprAt, at)
		}
	}
	if label := o.Kind.Type() + "." + o.Name; len(label) > 63 && len(work.Bad) == 0 {
		work.Fail(d.src, d.blk.Head, nil, "Name too long", "%s has %d characters, and the names of a type and its instance have 62 at most together: they are a label of its pods.", label, len(label))
	}
	r.takeCiphertexts(d, in, work)
	work.Validate(d.blk, in.object)
	in.diags, in.unknown = work.Diags, work.Unknown
}

// setVariable sets one variable of an instance.
func setVariable(w *decode.Decoder, o *object.Instance, v *variable, val cty.Value, src *syntax.Source, at syntax.Span, p *decode.Path) {
	plain, marks := val.UnmarkDeep()
	typ := o.Kind.Type()
	switch x := mark.Placeholder(marks); {
	case x != "":
		w.Fail(src, at, p, "Value of the node", "The value of %s is known only on nodes, and a %s cannot be made of it. A type takes secrets by sensitive variables: give it the value itself.", x, typ)
		return
	case mark.IsSensitive(marks) && !v.sensitive:
		w.Fail(src, at, p, "Sensitive value would be exposed", "This value is sensitive, and the variable %q of %s is shown in plans. Only variables with sensitive = true take such values.", v.name, typ)
		return
	case !v.sensitive && mark.ContainsCiphertext(plain):
		w.Fail(src, at, p, "Encrypted value is not allowed here", "The variable %q of %s is not decrypted. Only variables with sensitive = true take ciphertexts.", v.name, typ)
		return
	case !plain.IsWhollyKnown():
		w.NotKnown(src, at, p)
		return
	case plain.IsNull() && v.def != cty.NilVal && !v.nullable:
		return // the default
	}
	if _, problem := v.convert(plain); problem != "" {
		w.Fail(src, at, p, "Invalid value", "The value for %q of %s does not fit: %s.", v.name, typ, v.discreet(problem))
		return
	}
	if v.typ.IsCollectionType() {
		plain = values.Uniform(plain)
	}
	if typed, err := convert.Convert(plain, v.typ); err == nil { // without the defaults of optional attributes
		plain = typed
	}
	text := values.ToJSON(plain, v.typ)
	if v.sensitive {
		if o.Spec.Secrets == nil {
			o.Spec.Secrets = map[string]object.Sensitive{}
		}
		o.Spec.Secrets[v.name] = object.NewSensitive(string(text))
		return
	}
	if o.Spec.Vars == nil {
		o.Spec.Vars = map[string]object.Value{}
	}
	o.Spec.Vars[v.name] = text
}

// outputsOf returns the value for references to an instance: the outputs of its type.
func (r *run) outputsOf(d *declaration, in *instance) cty.Value {
	m := r.expanded(d, in)
	if m == nil {
		return cty.DynamicVal
	}
	vals := map[string]cty.Value{"name": cty.StringVal(in.object.Head().Name), "namespace": cty.StringVal(in.object.Head().Namespace)}
	for name, o := range m.outputs {
		vals[name] = o.value
	}
	return cty.ObjectVal(vals)
}

// expanded evaluates the type of an instance; nil if that failed, which it reports. Without masters
// to ask, the variables of its controller are unknown.
func (r *run) expanded(d *declaration, in *instance) *run {
	o := in.object.(*object.Instance)
	if r.opts.Read != nil && len(d.typ.object.Spec.Controls) > 0 {
		now, err := r.current(d, in)
		if err != nil && !object.IsCode(err, object.CodeNotFound) {
			d.diags = append(d.diags, diag.At(d.src.Range(d.at), "Cannot read an object", "References need the outputs of %s, and reading it failed: %v.", in.address, err))
			return nil
		}
		if now, ok := now.(*object.Instance); ok {
			o = o.Clone().(*object.Instance)
			o.Spec.Controlled, o.Spec.ControlledSecrets = now.Spec.Controlled, now.Spec.ControlledSecrets
		}
	}
	places := inputs{}
	for i := range d.blk.Body.Attrs {
		a := &d.blk.Body.Attrs[i]
		at := d.src.Range(a.ExprAt)
		if v := d.typ.variables[a.Name]; v != nil && v.sensitive { // the message would show the line
			at = d.src.Range(d.blk.Head)
		}
		places[a.Name] = &at
	}
	m, diags := d.typ.expand(o, Options{Unset: r.opts.Read == nil}, places)
	d.diags = append(d.diags, diags...)
	if diags.HasErrors() {
		return nil
	}
	in.made = m
	return m
}

// makeInstances reports the mistakes in what the instances make. With masters to ask that is left to
// them, since they expand all instances for the plan.
func (r *run) makeInstances() {
	if r.opts.Read != nil || r.diags.HasErrors() {
		return
	}
	for _, t := range r.lib.types {
		if t.declared != nil {
			t.object = t.declared
		}
	}
	for _, d := range r.declarations() {
		if d.typ == nil {
			continue
		}
		before := len(d.diags)
		for _, in := range d.instances {
			if in.made == nil && r.expanded(d, in) == nil {
				continue
			}
			_, diags := in.made.expansion(d.typ)
			d.diags = append(d.diags, diags...)
		}
		r.add(d.diags[before:])
	}
}

// resolveResource resolves resource.TYPE.NAME.OUTPUT.
func (r *run) resolveResource(n *node, t hcl.Traversal) *hcl.Diagnostic {
	at := t.SourceRange()
	typ, typAt, named := syntax.Step(t, 1)
	if !named {
		return diag.At(at, "Incomplete reference", "Name the instance: resource.TYPE.NAME.")
	}
	byName := r.byKind[object.InstanceKind(typ)]
	if byName == nil {
		return diag.At(typAt, "No such object", "There is no resource %q in this configuration.%s", typ, diag.Hint(typ, r.usedTypes(), ""))
	}
	name, nameAt, named := syntax.Step(t, 2)
	if !named {
		return diag.At(at, "Incomplete reference", "Name the instance: resource.%s.NAME.", typ)
	}
	d := byName[name]
	if d == nil {
		return diag.At(nameAt, "No such object", "There is no resource %q %q in this configuration.%s", typ, name, diag.Hint(name, keys(byName), ""))
	}
	n.scope.decls = append(n.scope.decls, d)
	n.edges = append(n.edges, edge{to: &d.node, at: at})
	if d.typ == nil {
		return nil
	}
	outputs := slices.Concat(keys(d.typ.home.outputs), []string{"name", "namespace"})
	next := 3
	if d.repeated() {
		if len(t) > 3 {
			if _, index := t[3].(hcl.TraverseIndex); !index {
				if a, attrAt, ok := syntax.Step(t, 3); ok && slices.Contains(outputs, a) {
					return diag.At(attrAt, "Which one?", "%s has %s: refer to one as %s[%s].%s, or to all as %s.", d.local(), d.mode(), d.local(), d.exampleKey(), a, d.allOf(a))
				}
				return nil
			}
		}
		next = 4
	}
	if o, outAt, ok := syntax.Step(t, next); ok && !slices.Contains(outputs, o) {
		return diag.At(outAt, "No such output", "A %s has no output %q.%s", typ, o, diag.Hint(o, outputs, "There are: "+strings.Join(outputs, ", ")+"."))
	}
	return nil
}

// usedTypes returns the resource types that have instances here.
func (r *run) usedTypes() []string {
	var out []string
	for k := range r.byKind {
		if t := k.Type(); t != "" {
			out = append(out, t)
		}
	}
	slices.Sort(out)
	return out
}
