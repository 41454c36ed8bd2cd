package hcl

import (
	"slices"
	"strconv"
	"strings"

	"github.com/hashicorp/hcl/v2"
	"github.com/zclconf/go-cty/cty"
	"github.com/zclconf/go-cty/cty/convert"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/plan"
	"github.com/berthdev/berth/hcl/internal/diag"
	"github.com/berthdev/berth/hcl/internal/syntax"
)

// refactoring is a moved, removed or import block.
type refactoring struct {
	kind     string
	blk      *syntax.Block
	from, to *target
	destroy  bool
	said     bool // destroy is written out
	empty    bool // an import confirms that a volume starts empty
	ns, id   *syntax.Attribute
}

// target is the address of an object or module as such a block names it.
type target struct {
	at     hcl.Range
	text   string
	calls  []targetStep
	object *targetStep // nil: a whole module
	info   object.KindInfo
}

type targetStep struct {
	name   string
	at     hcl.Range
	keyed  bool
	index  string // behind an address: ["eu"], [0]
	suffix string // behind a name
}

func (r *run) readRefactoring(k *syntax.Block) {
	src := k.Body.Src
	if len(k.Labels) > 0 {
		r.wrong(src, k.Head, "Superfluous name", "A %s block takes no name: write %s { … }.", k.Kind, k.Kind)
	}
	x := &refactoring{kind: k.Kind, blk: k, destroy: true}
	needed := map[string][]string{"moved": {"from", "to"}, "removed": {"from"}, "import": {"to"}}[k.Kind]
	known := append([]string{}, needed...)
	switch k.Kind {
	case "removed":
		known = append(known, "namespace")
	case "import":
		known = append(known, "id", "empty")
	}
	before := len(r.diags)
	for i := range k.Body.Attrs {
		a := &k.Body.Attrs[i]
		switch {
		case !slices.Contains(known, a.Name):
			r.wrong(src, a.NameAt, "Unknown attribute", "A %s block has no attribute %q.%s", k.Kind, a.Name, diag.Hint(a.Name, known, "There are: "+strings.Join(known, ", ")+"."))
		case a.Name == "from":
			x.from = r.target(src, a)
		case a.Name == "to":
			x.to = r.target(src, a)
		case a.Name == "namespace":
			x.ns = a
		case a.Name == "id":
			x.id = a
		case a.Name == "empty":
			x.empty = constant(r, src, a, cty.Bool, cty.Value.True)
		}
	}
	for _, name := range needed {
		if k.Body.Lacks(name, known) {
			r.wrong(src, k.Head, "Missing attribute", "The attribute %q is required here: %s = deployment.web.", name, name)
		}
	}
	for i := range k.Body.Blocks {
		b := &k.Body.Blocks[i]
		if k.Kind != "removed" || b.Kind != "lifecycle" {
			r.wrong(src, b.Head, "Unknown block", "A %s block has no block %q.", k.Kind, b.Kind)
			continue
		}
		for j := range b.Body.Attrs {
			if a := &b.Body.Attrs[j]; a.Name == "destroy" {
				x.destroy, x.said = constant(r, src, a, cty.Bool, cty.Value.True), true
			} else {
				r.wrong(src, a.NameAt, "Unknown attribute", "The lifecycle of a removed block has no attribute %q.%s", a.Name, diag.Hint(a.Name, []string{"destroy"}, "There is destroy."))
			}
		}
		for j := range b.Body.Blocks {
			r.wrong(src, b.Body.Blocks[j].Head, "Unknown block", "The lifecycle of a removed block accepts only destroy.")
		}
	}
	if !r.diags[before:].HasErrors() {
		r.refactorings = append(r.refactorings, x)
	}
}

// target reads the address of an object: deployment.web, deployment.web["eu"],
// module.site["eu"].deployment.web, module.site.
func (r *run) target(src *syntax.Source, a *syntax.Attribute) *target {
	e, diags := a.Expression(src)
	if diags.HasErrors() {
		r.add(diags)
		return nil
	}
	tr, diags := hcl.AbsTraversalForExpr(e)
	if diags.HasErrors() {
		r.wrong(src, a.ExprAt, "Invalid address", "Name an object without quotes or expressions: %s = deployment.web, deployment.web[\"eu\"] or module.site.deployment.web.", a.Name)
		return nil
	}
	t := &target{at: src.Range(a.ExprAt), text: writtenTraversal(tr)}
	i := 0
	take := func() *targetStep {
		name, at, ok := syntax.Step(tr, i)
		if _, attr := tr[min(i, len(tr)-1)].(hcl.TraverseAttr); !ok || !attr {
			return nil
		}
		s := &targetStep{name: name, at: at}
		i++
		if i < len(tr) {
			if x, ok := tr[i].(hcl.TraverseIndex); ok {
				i++
				s.keyed = true
				if x.Key.Type() == cty.String {
					s.index, s.suffix = "["+strconv.Quote(x.Key.AsString())+"]", "-"+x.Key.AsString()
				} else {
					n := x.Key.AsBigFloat().Text('f', -1)
					s.index, s.suffix = "["+n+"]", "-"+n
				}
			}
		}
		return s
	}
	incomplete := func() *target {
		r.wrong(src, a.ExprAt, "Invalid address", "%s is not the address of an object or module: name it whole, as deployment.web, deployment.web[\"eu\"] or module.site.deployment.web.", t.text)
		return nil
	}
	for i < len(tr) {
		kind := tr.RootName()
		at := tr[0].SourceRange()
		if i > 0 {
			s, attr := tr[i].(hcl.TraverseAttr)
			if !attr {
				return incomplete()
			}
			kind, at = s.Name, s.SrcRange
		}
		i++
		if kind == string(object.KindResource) && i < len(tr) {
			typ, attr := tr[i].(hcl.TraverseAttr)
			if !attr {
				return incomplete()
			}
			kind = string(object.InstanceKind(typ.Name))
			i++
		}
		if kind == "module" {
			s := take()
			if s == nil {
				return incomplete()
			}
			t.calls = append(t.calls, *s)
			continue
		}
		info, ok := object.Info(object.Kind(kind))
		if !ok || !info.Declared {
			what := diag.Hint(kind, r.roots(), "")
			if kind == "data" {
				what = " What data blocks read belongs to somebody else."
			}
			r.diags = append(r.diags, diag.At(at, "Invalid address", "%q is not a kind of object.%s", kind, what))
			return nil
		}
		t.info = info
		if t.object = take(); t.object == nil || i < len(tr) {
			return incomplete()
		}
	}
	return t
}

// find is the declaration that a target names, with the run that has it; nil if
// there is none. Of a module without a key any instance serves: names do not
// depend on it.
func (r *run) find(t *target) (*run, *declaration) {
	at := r
	for _, s := range t.calls {
		c := at.calls[s.name]
		if c == nil {
			return nil, nil
		}
		var next *run
		for _, m := range c.children {
			if !s.keyed || m.prefix == c.address+s.index+"." {
				next = m
				break
			}
		}
		if at = next; at == nil {
			return nil, nil
		}
	}
	if t.object == nil {
		return at, nil
	}
	return at, at.byKind[t.info.Kind][t.object.name]
}

// absent says that a target is not declared, with what was meant perhaps.
func (r *run) absent(t *target) *hcl.Diagnostic {
	at := r
	for _, s := range t.calls {
		c := at.calls[s.name]
		if c == nil {
			return diag.At(s.at, "No such module", "There is no module %q in this configuration.%s", s.name, diag.Hint(s.name, keys(at.calls), ""))
		}
		var next *run
		var have []string
		for _, m := range c.children {
			have = append(have, strings.TrimSuffix(strings.TrimPrefix(m.prefix, c.address), "."))
			if !s.keyed || have[len(have)-1] == s.index {
				next = m
			}
		}
		if next == nil {
			return diag.At(s.at, "No such module", "module.%s has no instance %s.%s", s.name, s.index, diag.Hint(s.index, have, ""))
		}
		at = next
	}
	names := keys(at.byKind[t.info.Kind])
	return diag.At(t.object.at, "No such object", "There is no %s %q in this configuration, and the new name has to be declared.%s", t.info.Kind, t.object.name, diag.Hint(t.object.name, names, ""))
}

// has are the instances of a declaration that a target stands for.
func (d *declaration) has(t *target) []*instance {
	var out []*instance
	for _, in := range d.instances {
		if !t.object.keyed || in.index == t.object.index {
			out = append(out, in)
		}
	}
	return out
}

// refactor resolves the blocks of a directory when all its objects are known.
func (r *run) refactor() {
	froms, tos := map[string]*refactoring{}, map[string]*refactoring{}
	for _, x := range r.refactorings {
		if x.kind == "import" {
			continue
		}
		if first := froms[x.from.text]; first != nil {
			r.diags = append(r.diags, diag.At(x.from.at, "Said twice", "Another block already moves or removes %s, at %s:%d. Remove one of the blocks.", x.from.text, first.blk.Body.Src.Name, first.blk.Body.Src.Line(first.blk.Head.Start)))
			continue
		}
		froms[x.from.text] = x
		if x.to == nil {
			continue
		}
		if first := tos[x.to.text]; first != nil {
			r.diags = append(r.diags, diag.At(x.to.at, "Said twice", "%s has %s moved to it already, at %s:%d. An object can have only one source.", x.to.text, first.from.text, first.blk.Body.Src.Name, first.blk.Body.Src.Line(first.blk.Head.Start)))
			continue
		}
		tos[x.to.text] = x
	}
	for _, x := range r.refactorings {
		switch x.kind {
		case "moved":
			r.move(x, froms)
		case "removed":
			r.forget(x)
		case "import":
			r.adopt(x)
		}
	}
}

// declaredStill reports what is to be gone and is declared all the same.
func (r *run) declaredStill(x *refactoring, cure string) bool {
	at, d := r.find(x.from)
	if at == nil || d == nil && x.from.object != nil {
		return false
	}
	if x.from.object == nil { // a module
		if len(x.from.calls) == 0 {
			return false
		}
		r.diags = append(r.diags, diag.At(x.from.at, "Declared still", "%s is still declared, at %s:%d. %s", x.from.text, at.from.src.Name, at.from.src.Line(at.from.at.Start), cure))
		return true
	}
	if d.failed {
		return true // told
	}
	for _, in := range d.has(x.from) {
		if x.kind == "moved" && in.object.Head().Name != d.byAddress(in) {
			continue // by its address another object was called before
		}
		if d.repeated() && !x.from.object.keyed && x.to != nil && x.to.object != nil && x.to.object.keyed {
			continue // deployment.web has become deployment.web["eu"]
		}
		r.diags = append(r.diags, diag.At(x.from.at, "Declared still", "%s is still declared, at %s:%d. %s", in.address, d.src.Name, d.src.Line(d.at.Start), cure))
		return true
	}
	return false
}

func (r *run) move(x *refactoring, froms map[string]*refactoring) {
	if (x.from.object == nil) != (x.to.object == nil) {
		r.diags = append(r.diags, diag.At(x.to.at, "Invalid move", "%s is a %s and %s is not: both are objects, or both are modules.", x.from.text, x.from.what(), x.to.text))
		return
	}
	if x.from.object != nil {
		if x.from.info.Kind.Base() != x.to.info.Kind.Base() { // an instance can get another resource type
			r.diags = append(r.diags, diag.At(x.to.at, "Invalid move", "%s cannot become %s: the kind of an object cannot change.", x.from.text, x.to.text))
			return
		}
		if why := object.FixedName(x.to.info.Kind); why != "" && x.to.info.Kind != object.KindVolume && x.from.byAddress() != x.to.byAddress() && !r.namesItself(x.to) {
			r.diags = append(r.diags, diag.At(x.from.at, "Invalid move", "A %s cannot be renamed: %s. Keep the name, or remove the moved block: the plan then destroys the old object and creates a new one.", x.to.info.Kind, why))
			return
		}
	}
	if r.declaredStill(x, "Rename that block to what it has moved to, or remove the moved block.") {
		return
	}
	// What has moved on since is found where it is now.
	to, steps := x.to, 0
	for {
		at, d := r.find(to)
		if at != nil && (d != nil || to.object == nil) {
			break
		}
		next := froms[to.text]
		if next == nil || next.kind != "moved" {
			if next != nil {
				return // removed since
			}
			r.diags = append(r.diags, r.absent(to))
			return
		}
		if steps++; steps > len(froms) {
			r.diags = append(r.diags, diag.At(x.from.at, "Cycle in moved blocks", "%s has moved to %s, which by other moved blocks leads back. Remove one of them.", x.from.text, x.to.text))
			return
		}
		to = next.to
	}
	at := rangeAt(x.blk.Body.Src.Range(x.blk.Head))
	run, d := r.find(to)
	if to.object == nil {
		r.moveModule(r.prefix+x.from.text+".", run, at)
		return
	}
	if d.failed {
		return
	}
	found := d.has(to)
	if len(found) == 0 {
		var have []string
		for _, in := range d.instances {
			have = append(have, in.index)
		}
		if to.object.keyed {
			r.diags = append(r.diags, diag.At(to.at, "No such object", "%s has no instance %s.%s", d.address, to.object.index, diag.Hint(to.object.index, have, "")))
		}
		return
	}
	single := x.from.object.keyed || to.object.keyed
	if single && len(found) > 1 {
		r.diags = append(r.diags, diag.At(to.at, "Which one?", "%s is several objects: say which of them %s has become, %s[%s].", d.address, x.from.text, to.text, d.exampleKey()))
		return
	}
	for _, in := range found {
		m := plan.Move{From: in.object.Ref(), To: in.object.Ref(), Previous: r.prefix + x.from.text, Range: at}
		m.From.Kind, m.From.Name = x.from.info.Kind, x.from.byAddress()
		if !single {
			m.From.Name += in.suffix
			m.Previous += in.index
		}
		// Even if both addresses give the same name, the former block may have had a name attribute.
		m.Named = m.To.Name != d.byAddress(in)
		r.moves = append(r.moves, m)
	}
}

// moveModule moves the objects of a module that had another address. Only those with a name
// of their own are known by that.
func (r *run) moveModule(from string, to *run, at *object.Range) {
	for _, d := range to.declarations() {
		for _, in := range d.instances {
			if in.object.Head().Name == d.byAddress(in) {
				continue
			}
			m := plan.Move{From: in.object.Ref(), To: in.object.Ref(), Previous: from + strings.TrimPrefix(in.address, to.prefix), Range: at, Named: true}
			m.From.Name = d.byAddress(in)
			r.moves = append(r.moves, m)
		}
	}
}

// namesItself reports whether a target is a block with a name attribute.
func (r *run) namesItself(t *target) bool {
	_, d := r.find(t)
	return d != nil && d.blk.Body.Attr("name") != nil
}

// byAddress is the name that an object has by its address.
func (t *target) byAddress() string { return t.object.name + t.object.suffix }

func (t *target) what() string {
	if t.object == nil {
		return "module"
	}
	return string(t.info.Kind)
}

func (r *run) forget(x *refactoring) {
	if x.from.object == nil {
		r.diags = append(r.diags, diag.At(x.from.at, "Invalid address", "%s is a module; name the objects of it one by one: %s.deployment.web.", x.from.text, x.from.text))
		return
	}
	if r.declaredStill(x, "Remove that block or this one.") {
		return
	}
	if x.from.info.Kind.Type() != "" && !x.destroy {
		r.diags = append(r.diags, diag.At(x.from.at, "Cannot leave its stack", "%s cannot exist without a stack, since plans change what a resource type makes. Keep its block, or let the plan destroy it.", x.from.text))
		return
	}
	ref := object.Ref{Kind: x.from.info.Kind, Name: x.from.byAddress()}
	if x.from.info.Namespaced {
		ref.Namespace = r.namespace
	}
	if x.ns != nil {
		text, ok := r.textOf(x, x.ns)
		switch {
		case !ok:
			return
		case !x.from.info.Namespaced:
			r.wrong(x.blk.Body.Src, x.ns.NameAt, "No namespace here", "A %s belongs to no namespace; remove the attribute.", ref.Kind)
			return
		}
		ref.Namespace = text
	}
	r.removals = append(r.removals, plan.Removal{Ref: ref, Address: r.prefix + x.from.text, Destroy: x.destroy, Data: x.destroy && x.said, Range: rangeAt(x.blk.Body.Src.Range(x.blk.Head))})
}

func (r *run) adopt(x *refactoring) {
	if x.to.object == nil {
		r.diags = append(r.diags, diag.At(x.to.at, "Invalid address", "%s is a module; import objects one by one: %s.deployment.web.", x.to.text, x.to.text))
		return
	}
	if r.carryData(x) || r.adoptData(x) {
		return
	}
	at, d := r.find(x.to)
	if at == nil || d == nil {
		r.diags = append(r.diags, r.absent(x.to))
		return
	}
	if d.failed {
		return
	}
	found := d.has(x.to)
	if len(found) != 1 {
		r.diags = append(r.diags, diag.At(x.to.at, "Which one?", "%s is %s: import them one by one, %s[%s].", d.address, counted(len(found), "object"), x.to.text, d.exampleKey()))
		return
	}
	ref := found[0].object.Ref()
	if x.id != nil {
		text, ok := r.textOf(x, x.id)
		if !ok {
			return
		}
		if !named(ref, text) {
			r.wrong(x.blk.Body.Src, x.id.ExprAt, "Another object", "%s is the object %s, and id names %q. An object keeps its name and namespace when it is imported: write name = %q into the block.", x.to.text, ref, text, text[strings.LastIndexByte(text, '/')+1:])
			return
		}
	}
	r.imports = append(r.imports, plan.Import{Ref: ref, Range: rangeAt(x.blk.Body.Src.Range(x.blk.Head))})
}

// named reports whether an id names an object: kind/namespace/name, or less.
func named(ref object.Ref, id string) bool {
	return id == ref.String() || id == ref.Name || ref.Namespace != "" && id == ref.Namespace+"/"+ref.Name || id == string(ref.Kind)+"/"+ref.Name
}

func counted(n int, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	return strconv.Itoa(n) + " " + noun + "s"
}

// textOf evaluates a text that may mention anything of the directory.
func (r *run) textOf(x *refactoring, a *syntax.Attribute) (string, bool) {
	src := x.blk.Body.Src
	n := &node{address: r.prefix + x.kind, src: src}
	var ms []mention
	for _, t := range a.Traversals() {
		ms = append(ms, mention{traversal: t})
	}
	r.link(n, ms, rules{})
	r.add(n.diags)
	if n.diags.HasErrors() || n.hasFailedReference(r) {
		return "", false
	}
	v, diags := a.Value(r.context(&n.scope))
	if r.add(diags); diags.HasErrors() {
		return "", false
	}
	v, diags = plainly(v, src.Range(a.ExprAt), a.Name)
	if r.add(diags); diags.HasErrors() {
		return "", false
	}
	text, err := convert.Convert(v, cty.String)
	if err != nil || text.IsNull() {
		r.wrong(src, a.ExprAt, "Invalid "+a.Name, "%s must be a string, not %s.", a.Name, diag.Describe(v))
		return "", false
	}
	return text.AsString(), text.IsKnown()
}

// refactored gathers what the blocks of a configuration and its modules say.
// Instances of a module that say the same of one object say it once.
func (r *run) refactored(c *Configuration) {
	c.Moves = append(c.Moves, r.moves...)
	c.Removals = append(c.Removals, r.removals...)
	c.Imports = append(c.Imports, r.imports...)
	for _, name := range keys(r.calls) {
		for _, m := range r.calls[name].children {
			m.refactored(c)
		}
	}
	if r.parent != nil {
		return
	}
	known := map[object.Ref]plan.Move{}
	c.Moves = slices.DeleteFunc(c.Moves, func(m plan.Move) bool {
		first, again := known[m.From]
		if again && first.Previous != m.Previous && (m.Named || first.Named) {
			return false // they may be known by their addresses: the planner sees
		}
		if again && first.To != m.To {
			at := hcl.Range{Filename: m.Range.File, Start: hcl.Pos{Line: m.Range.Start.Line, Column: m.Range.Start.Column, Byte: m.Range.Start.Byte},
				End: hcl.Pos{Line: m.Range.End.Line, Column: m.Range.End.Column, Byte: m.Range.End.Byte}}
			r.diags = append(r.diags, diag.At(at, "Moved twice", "%s has moved to %s already, by %s:%d. An object can have only one destination.", m.Previous, first.To.Address(), first.Range.File, first.Range.Start.Line))
		}
		known[m.From] = m
		return again
	})
}
