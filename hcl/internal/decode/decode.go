package decode

import (
	"encoding"
	"iter"
	"maps"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/hashicorp/hcl/v2"
	"github.com/zclconf/go-cty/cty"
	"github.com/zclconf/go-cty/cty/convert"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/object/schema"
	"github.com/berthdev/berth/hcl/internal/diag"
	"github.com/berthdev/berth/hcl/internal/syntax"
)

// structInfo says how a struct type is decoded; it is derived once per type from its tags.
type structInfo struct {
	typ      reflect.Type
	fields   []*fieldInfo // attributes and blocks, including those of embedded structs (remain)
	byName   map[string]*fieldInfo
	remains  []*fieldInfo
	defaults reflect.Value // the struct with the values of object.SetDefaults
	label    []int         // index of the label field; nil if there is none
}

type fieldInfo struct {
	name     string
	index    []int // path from the struct; an embedded pointer in it has been set
	typ      reflect.Type
	elem     reflect.Type // of a block: the type of its struct
	block    bool
	many     bool // a block that can be repeated
	required bool
	form     form
	implied  *schema.Field // set if the zero value stands for its default
}

// form says how a value is converted to a field.
type form uint8

const (
	formOther form = iota // not used by any field of a configuration
	formString
	formText
	formSensitive
	formUnit
	formInt
	formBool
	formMap
	formSlice
)

var (
	textType        = reflect.TypeFor[object.Text]()
	sensitiveType   = reflect.TypeFor[object.Sensitive]()
	textUnmarshaler = reflect.TypeFor[encoding.TextUnmarshaler]()
	numberSetter    = reflect.TypeFor[schema.NumberSetter]()
)

func formOf(t reflect.Type) form {
	t = schema.Deref(t)
	ptr := reflect.PointerTo(t)
	switch {
	case t == textType:
		return formText
	case t == sensitiveType:
		return formSensitive
	case ptr.Implements(textUnmarshaler) || ptr.Implements(numberSetter):
		return formUnit
	}
	if t.Kind() == reflect.Map {
		return formMap
	}
	switch t.Kind() {
	case reflect.String:
		return formString
	case reflect.Int, reflect.Int64:
		return formInt
	case reflect.Bool:
		return formBool
	case reflect.Slice:
		return formSlice
	}
	return formOther
}

var structInfos sync.Map // reflect.Type -> *structInfo

func structInfoOf(t reflect.Type) *structInfo {
	if p, ok := structInfos.Load(t); ok {
		return p.(*structInfo)
	}
	p := &structInfo{typ: t, byName: map[string]*fieldInfo{}}
	fresh := reflect.New(t)
	object.SetDefaults(fresh.Interface())
	p.defaults = fresh.Elem()
	for _, f := range schema.Fields(t) {
		fp := &fieldInfo{name: f.Name, index: []int{f.Index}, typ: f.Type, required: f.Required, block: f.Block, form: formOf(f.Type)}
		if f.Implied != "" {
			fp.implied = &f
		}
		switch {
		case f.Internal:
			continue
		case f.Label:
			p.label = fp.index
			continue
		case f.Remain:
			inner := f.Type
			if inner.Kind() == reflect.Pointer {
				inner = inner.Elem()
			}
			p.remains = append(p.remains, fp)
			for _, sub := range structInfoOf(inner).fields {
				s := *sub
				s.index = append([]int{f.Index}, sub.index...)
				p.fields = append(p.fields, &s)
			}
			continue
		case f.Block:
			fp.elem = f.Type
			if fp.elem.Kind() == reflect.Slice {
				fp.many, fp.elem = true, fp.elem.Elem()
			}
			if fp.elem.Kind() == reflect.Pointer {
				fp.elem = fp.elem.Elem()
			}
		}
		p.fields = append(p.fields, fp)
	}
	for _, f := range p.fields {
		p.byName[f.name] = f
	}
	actual, _ := structInfos.LoadOrStore(t, p)
	return actual.(*structInfo)
}

// HasField reports whether a struct type has an attribute or a block of this name.
func HasField(t reflect.Type, name string) bool { return structInfoOf(t).byName[name] != nil }

// FieldNames returns the names of the attributes and blocks of a struct type, in no particular order.
func FieldNames(t reflect.Type) iter.Seq[string] { return maps.Keys(structInfoOf(t).byName) }

// Path is the decoder's position in an object; its text is built only when needed.
type Path struct {
	up   *Path
	step string
}

// PathTo returns the path of an attribute or a block at the top of an object.
func PathTo(name string) *Path { return &Path{step: name} }

// Child returns the path of an attribute or a block below p.
func (p *Path) Child(name string) *Path { return &Path{p, name} }

// String returns the path as diffs and diagnostics show it.
func (p *Path) String() string {
	if p == nil {
		return ""
	}
	up := p.up.String()
	if up == "" || strings.HasPrefix(p.step, "[") {
		return up + p.step
	}
	return up + "." + p.step
}

// Decoder decodes one object and collects its mistakes. The caller sets the first group of fields, and
// reads the second one afterwards. The zero value can be used.
type Decoder struct {
	Address      string
	Namespace    string        // namespace of the object, for references to secrets
	ResourceType string        // name of the resource type that makes the object; empty for other objects
	Broken       []syntax.Span // references with reported mistakes
	Originals    Restorer      // may be nil
	StandIns     bool          // a sensitive field whose value is unknown gets plan.UnknownValue
	// Copied reports whether a reference to a secret may have been copied from the env of another object. If it
	// is nil, none was.
	Copied func(object.SecretKey) bool

	Diags   hcl.Diagnostics
	Unknown hcl.Diagnostics // see NotKnown
	Bad     []string        // paths without a value because of a mistake that was reported or need not be

	container   *object.Container // the container being decoded; nil outside of containers
	containerAt *Path
}

// Restorer returns the bytes of the file that has a text as its content, and other texts unchanged.
type Restorer interface{ Restore(text string) string }

func (d *Decoder) original(text string) string {
	if d.Originals == nil {
		return text
	}
	return d.Originals.Restore(text)
}

// Eval evaluates an attribute; it returns false if there is no usable value and the reason was
// reported.
func (d *Decoder) Eval(src *syntax.Source, a *syntax.Attribute, ctx *hcl.EvalContext, at *Path) (cty.Value, bool) {
	for _, b := range d.Broken {
		if a.ExprAt.Start <= b.Start && b.End <= a.ExprAt.End {
			if diags := syntax.UnknownFunctions(a.Expr, ctx); diags.HasErrors() {
				d.Report(diags, at)
			} else {
				d.Bad = append(d.Bad, at.String())
			}
			return cty.DynamicVal, false
		}
	}
	v, diags := a.Value(ctx)
	if diags.HasErrors() {
		d.Report(diags, at)
		return cty.DynamicVal, false
	}
	return v, true
}

// Fail reports an error about a path at a place.
func (d *Decoder) Fail(src *syntax.Source, at syntax.Span, p *Path, summary, detail string, args ...any) {
	d.Report(hcl.Diagnostics{diag.At(src.Range(at), summary, detail, args...)}, p)
}

// NotKnown notes an unknown value. Usually the reason was reported, or it is intended:
// the caller decides that.
func (d *Decoder) NotKnown(src *syntax.Source, at syntax.Span, p *Path) {
	text := p.String()
	d.Bad = append(d.Bad, text)
	x := diag.At(src.Range(at), "Value not known", "This value cannot be computed before the plan is made. A function may have got null where it needs a value.")
	x.Extra = diag.About{Address: d.Address, Path: text}
	d.Unknown = append(d.Unknown, x)
}

// Report adds diagnostics about a path, whose value is not validated any more.
func (d *Decoder) Report(diags hcl.Diagnostics, p *Path) {
	text := p.String()
	for _, x := range diags {
		if x.Extra == nil {
			x.Extra = diag.About{Address: d.Address, Path: text}
		}
	}
	d.Diags = append(d.Diags, diags...)
	d.Bad = append(d.Bad, text)
}

// Block decodes a top-level block into a struct. skip selects attributes and blocks that the caller
// handles, such as count and lifecycle.
func (d *Decoder) Block(k *syntax.Block, dst reflect.Value, ctx *hcl.EvalContext, skip func(string) bool) {
	d.structure(&k.Body, dst, ctx, nil, k.Head, skip)
}

// Attribute decodes an attribute into a field, unless its value is null.
func (d *Decoder) Attribute(src *syntax.Source, a *syntax.Attribute, dst reflect.Value, ctx *hcl.EvalContext, at *Path) {
	if v, ok := d.Eval(src, a, ctx, at); ok && !v.IsNull() {
		d.value(dst, formOf(dst.Type()), v, nil, src, a.ExprAt, at)
	}
}

// structure decodes a body into a struct. skip selects attributes and blocks that are handled
// elsewhere (count, lifecycle); it may be nil.
func (d *Decoder) structure(b *syntax.Body, v reflect.Value, ctx *hcl.EvalContext, at *Path, place syntax.Span, skip func(string) bool) {
	p := structInfoOf(v.Type())
	v.Set(p.defaults)
	if x, ok := v.Addr().Interface().(*object.Container); ok {
		d.container, d.containerAt = x, at
		defer func() {
			slices.Sort(x.Placeholders) // independent of the order of the attributes
			slices.Sort(x.SecretArguments)
			d.container, d.containerAt = nil, nil
		}()
	}
	for _, r := range p.remains {
		if f := v.FieldByIndex(r.index); f.Kind() == reflect.Pointer {
			f.Set(reflect.New(r.typ.Elem()))
			f.Elem().Set(structInfoOf(r.typ.Elem()).defaults)
		}
	}
	d.body(b, p, v, ctx, at, skip)
	meant := p.misnamedFields(b, skip)
	for _, name := range meant {
		d.Bad = append(d.Bad, (&Path{at, name}).String())
	}
	for _, f := range p.fields {
		if !f.required || slices.Contains(meant, f.name) {
			continue
		}
		if f.block && !b.HasBlock(f.name) {
			d.Fail(b.Src, place, &Path{at, f.name}, "Missing block", "A block %q is required here.", f.name)
		} else if !f.block && b.Attr(f.name) == nil {
			d.Fail(b.Src, place, &Path{at, f.name}, "Missing attribute", "The attribute %q is required here.", f.name)
		}
	}
}

func (d *Decoder) body(b *syntax.Body, p *structInfo, v reflect.Value, ctx *hcl.EvalContext, at *Path, skip func(string) bool) {
	for i := range b.Attrs {
		a := &b.Attrs[i]
		if skip != nil && skip(a.Name) {
			continue
		}
		f := p.byName[a.Name]
		switch {
		case f == nil:
			d.Fail(b.Src, a.NameAt, &Path{at, a.Name}, "Unknown attribute", "There is no attribute %q here.%s", a.Name, p.suggest(a.Name, false))
		case f.block:
			d.Fail(b.Src, a.NameAt, &Path{at, a.Name}, "A block is needed", "%q is a block: write %s { … } without an equals sign.", a.Name, a.Name)
		case a.Expr == nil && direct(v.FieldByIndex(f.index), f.form, a):
			d.imply(v, f, b.Src, a, at)
		default:
			fp := &Path{at, a.Name}
			inside, ok := d.contextOfSelf(b.Src, a, ctx, fp)
			if !ok {
				continue
			}
			val, ok := d.Eval(b.Src, a, inside, fp)
			if !ok {
				continue
			}
			if val.IsNull() && !val.IsMarked() {
				if f.required {
					d.Fail(b.Src, a.ExprAt, fp, "Missing value", "The attribute %q is required, but its value is null.", a.Name)
				}
				continue
			}
			mistakes, found := len(d.Bad), len(d.Diags)
			if d.value(v.FieldByIndex(f.index), f.form, val, nil, b.Src, a.ExprAt, fp); len(d.Bad) == mistakes {
				d.imply(v, f, b.Src, a, at)
			} else if len(d.Diags) > found {
				d.Diags[len(d.Diags)-1].Detail += object.Advice(v.Addr().Interface(), a.Name)
			}
		}
	}
	var counts map[string]int
	if len(b.Blocks) > 0 {
		counts = map[string]int{}
	}
	for i := range b.Blocks {
		k := &b.Blocks[i]
		if skip != nil && skip(k.Kind) {
			continue
		}
		if k.Kind == "dynamic" {
			d.dynamic(b, k, p, v, ctx, at, counts)
			continue
		}
		f := p.byName[k.Kind]
		switch {
		case f == nil:
			d.Fail(b.Src, k.Head, &Path{at, k.Kind}, "Unknown block", "There is no block %q here.%s", k.Kind, p.suggest(k.Kind, true))
		case !f.block:
			d.Fail(b.Src, k.Head, &Path{at, k.Kind}, "An attribute is needed", "%q is an attribute: write %s = … with an equals sign.", k.Kind, k.Kind)
		default:
			d.block(b.Src, k, f, k.Labels, v, ctx, at, counts)
		}
	}
}

// imply removes the difference between an explicit and an implicit default.
func (d *Decoder) imply(v reflect.Value, f *fieldInfo, src *syntax.Source, a *syntax.Attribute, at *Path) {
	if f.implied == nil {
		return
	}
	if err := f.implied.Imply(v.FieldByIndex(f.index)); err != nil {
		d.Fail(src, a.ExprAt, &Path{at, a.Name}, "Invalid value", "%s.", err)
	}
}

// misnamedFields returns the missing fields that a body may have under a wrong name or in the wrong form:
// those suggested for such names, or all if there is no suggestion.
func (p *structInfo) misnamedFields(b *syntax.Body, skip func(string) bool) []string {
	var out []string
	wrong := func(word string, block bool) {
		f := p.byName[word]
		switch {
		case skip != nil && skip(word) || f != nil && f.block == block:
			return
		case f != nil:
			out = append(out, f.name)
			return
		}
		hint := p.suggest(word, block)
		near := strings.HasPrefix(hint, " Did you mean ")
		for _, f := range p.fields {
			if b.Attr(f.name) == nil && !b.HasBlock(f.name) && (!near || strings.Contains(hint, strconv.Quote(f.name))) {
				out = append(out, f.name)
			}
		}
	}
	for i := range b.Attrs {
		wrong(b.Attrs[i].Name, false)
	}
	for i := range b.Blocks {
		if b.Blocks[i].Kind != "dynamic" {
			wrong(b.Blocks[i].Kind, true)
		}
	}
	return out
}

// suggest returns a hint for an unknown word: the name for a term of other tools, the block that it
// belongs to, a similar word, or else all valid words.
func (p *structInfo) suggest(word string, block bool) string {
	var same, all []string
	for _, f := range p.fields {
		if f.block == block {
			same = append(same, f.name)
		}
		all = append(all, f.name)
	}
	if s := ForeignHint(p.typ, word); s != "" {
		return " " + s
	}
	if s := Respelled(word, all); s != "" {
		word = s
	} else if s := p.inner(word); s != "" {
		return " It belongs in " + s + "."
	}
	if s := object.DidYouMean(word, all); s != "" {
		return " " + s
	}
	if len(same) == 0 {
		return ""
	}
	return " There are: " + strings.Join(same, ", ") + "."
}

// block decodes one nested block.
func (d *Decoder) block(src *syntax.Source, k *syntax.Block, f *fieldInfo, labels []string, v reflect.Value, ctx *hcl.EvalContext, at *Path, counts map[string]int) {
	p := structInfoOf(f.elem)
	want := 0
	if p.label != nil {
		want = 1
	}
	dst := v.FieldByIndex(f.index)
	n := counts[f.name]
	counts[f.name]++
	if f.many {
		n = dst.Len()
	}
	var step string
	switch {
	case len(labels) != want && want == 1:
		d.Fail(src, k.Head, &Path{at, f.name}, "Missing name", "A %s block requires exactly one name: %s \"NAME\" { … }.", f.name, f.name)
		return
	case len(labels) != want:
		d.Fail(src, k.Head, &Path{at, f.name}, "Superfluous name", "A %s block takes no name: write %s { … }.", f.name, f.name)
		return
	case want == 1:
		step = f.name + "[" + strconv.Quote(labels[0]) + "]"
	case f.many:
		step = f.name + "[" + strconv.Itoa(n) + "]"
	default:
		step = f.name
	}
	here := &Path{at, step}
	switch {
	case f.many:
		dst.Grow(1)
		dst.SetLen(n + 1)
		dst = dst.Index(n)
	case n > 0:
		d.Fail(src, k.Head, here, "Duplicate block", "There may be only one %s block here.", f.name)
		return
	}
	if dst.Kind() == reflect.Pointer {
		dst.Set(reflect.New(f.elem))
		dst = dst.Elem()
	}
	d.structure(&k.Body, dst, ctx, here, k.Head, nil)
	if want == 1 {
		dst.FieldByIndex(p.label).SetString(labels[0])
	}
}

// dynamic repeats a block for each element of a collection.
func (d *Decoder) dynamic(b *syntax.Body, k *syntax.Block, p *structInfo, v reflect.Value, ctx *hcl.EvalContext, at *Path, counts map[string]int) {
	dyn, ok := d.readDynamic(b.Src, k, p, at)
	if !ok {
		return
	}
	here := &Path{at, dyn.field.name}
	coll, good := d.Eval(b.Src, dyn.forEach, ctx, here)
	if !good {
		return
	}
	coll, marks := coll.Unmark()
	switch {
	case len(marks) > 0:
		d.Fail(b.Src, dyn.forEach.ExprAt, here, "Sensitive for_each", "A sensitive value cannot decide which blocks exist, because plans show them.")
		return
	case !coll.IsKnown():
		d.NotKnown(b.Src, dyn.forEach.ExprAt, here)
		return
	case coll.IsNull() || !coll.CanIterateElements():
		d.Fail(b.Src, dyn.forEach.ExprAt, here, "Invalid for_each", "A dynamic block needs a list, a set or a map, not %s.", diag.Describe(coll))
		return
	}
	for it := coll.ElementIterator(); it.Next(); {
		key, val := it.Element()
		if coll.Type().IsSetType() {
			key = val
		}
		child := ctx.NewChild()
		child.Variables = map[string]cty.Value{dyn.iterator: cty.ObjectVal(map[string]cty.Value{"key": key, "value": val})}
		var labels []string
		if dyn.labels != nil {
			var good bool
			if labels, good = d.dynamicLabels(b.Src, dyn.labels, child, here); !good {
				continue
			}
		}
		d.block(b.Src, &syntax.Block{Kind: dyn.field.name, Head: k.Head, Body: dyn.content.Body}, dyn.field, labels, v, child, at, counts)
	}
}

// dynamicParts has the parts of a dynamic block.
type dynamicParts struct {
	field    *fieldInfo
	iterator string
	forEach  *syntax.Attribute
	labels   *syntax.Attribute
	content  *syntax.Block
}

func (d *Decoder) readDynamic(src *syntax.Source, k *syntax.Block, p *structInfo, at *Path) (dynamicParts, bool) {
	var dyn dynamicParts
	if len(k.Labels) != 1 {
		d.Fail(src, k.Head, at, "Missing name", "A dynamic block names the block that it repeats: dynamic \"port\" { … }.")
		return dyn, false
	}
	name := k.Labels[0]
	if dyn.field = p.byName[name]; dyn.field == nil || !dyn.field.block {
		d.Fail(src, k.LabelsAt[0], &Path{at, name}, "Unknown block", "There is no block %q here.%s", name, p.suggest(name, true))
		return dyn, false
	}
	here, good := &Path{at, name}, true
	dyn.iterator = k.Iterator()
	for i := range k.Body.Attrs {
		switch a := &k.Body.Attrs[i]; a.Name {
		case "for_each":
			dyn.forEach = a
		case "labels":
			dyn.labels = a
		case "iterator":
		default:
			d.Fail(src, a.NameAt, here, "Unknown attribute", "A dynamic block has the attributes for_each, iterator and labels, not %q.", a.Name)
			good = false
		}
	}
	for i := range k.Body.Blocks {
		if c := &k.Body.Blocks[i]; c.Kind == "content" && dyn.content == nil {
			dyn.content = c
		} else {
			d.Fail(src, c.Head, here, "Unknown block", "A dynamic block has exactly one block, content.")
			good = false
		}
	}
	if dyn.forEach == nil {
		d.Fail(src, k.Head, here, "Missing attribute", "A dynamic block needs for_each.")
		good = false
	}
	if dyn.content == nil {
		d.Fail(src, k.Head, here, "Missing block", "A dynamic block needs a content block: what is repeated.")
		good = false
	}
	return dyn, good
}

func (d *Decoder) dynamicLabels(src *syntax.Source, a *syntax.Attribute, ctx *hcl.EvalContext, at *Path) ([]string, bool) {
	v, ok := d.Eval(src, a, ctx, at)
	if !ok {
		return nil, false
	}
	if !v.IsWhollyKnown() {
		d.NotKnown(src, a.ExprAt, at)
		return nil, false
	}
	var labels []string
	if v.ContainsMarked() || v.IsNull() || !v.CanIterateElements() {
		d.Fail(src, a.ExprAt, at, "Invalid labels", "labels must be a list of strings that are not sensitive, such as [port.key].")
		return nil, false
	}
	for it := v.ElementIterator(); it.Next(); {
		_, e := it.Element()
		s, err := convert.Convert(e, cty.String)
		if err != nil || s.IsNull() {
			d.Fail(src, a.ExprAt, at, "Invalid labels", "labels must be a list of strings, such as [port.key].")
			return nil, false
		}
		labels = append(labels, s.AsString())
	}
	return labels, true
}

// Shape returns the shape of a block that is decoded into a struct type.
func Shape(t reflect.Type) syntax.Shape {
	s := syntax.Shape{Blocks: map[string]func([]string) syntax.Shape{}}
	if _, ok := schema.LabelField(t); ok {
		s.Labels = 1
	}
	p := structInfoOf(t)
	for _, f := range p.fields {
		if f.block {
			s.Blocks[f.name] = func([]string) syntax.Shape { return Shape(f.elem) }
		}
	}
	s.Blocks["dynamic"] = func(labels []string) syntax.Shape {
		d := syntax.Shape{Labels: 1, Blocks: map[string]func([]string) syntax.Shape{}}
		if len(labels) == 1 {
			if f := p.byName[labels[0]]; f != nil && f.block {
				d.Blocks["content"] = func([]string) syntax.Shape {
					c := Shape(f.elem)
					c.Labels = 0 // the label is an attribute of the dynamic block
					return c
				}
			}
		}
		return d
	}
	return s
}
