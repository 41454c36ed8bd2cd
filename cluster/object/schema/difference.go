package schema

import (
	"encoding"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strconv"
	"strings"
)

// Op is what a change does.
type Op string

// The three operations.
const (
	OpCreate Op = "create"
	OpUpdate Op = "update"
	OpDelete Op = "delete"
)

// FieldDiff is one value that differs.
type FieldDiff struct {
	Path      string `json:"path"` // pod.container["web"].image
	Op        Op     `json:"op"`
	Before    any    `json:"before,omitempty"` // JSON values; absent where Sensitive
	After     any    `json:"after,omitempty"`
	Sensitive bool   `json:"sensitive,omitempty"`
	Replaces  bool   `json:"replaces,omitempty"` // forces replacement
	Effect    string `json:"effect,omitempty"`   // the field's effect tag, see Field
	Why       string `json:"why,omitempty"`      // rolls 4 pods, scales in place
}

// Effects of changes that count for what is inside a field, too, whatever the field says.
const (
	EffectGrows = "grows" // it may become more, in place, and not less; no pod restarts
	EffectFixed = "fixed" // it never changes
)

// Form is how a configuration writes a thing that differs.
type Form string

// The forms.
const (
	FormBlock     Form = "block"     // name "label" { … }
	FormAttribute Form = "attribute" // name = value
	FormMap       Form = "map"       // name = { key = value }
	FormList      Form = "list"      // name = [ value, … ]
	FormOrder     Form = "order"     // the order of equally labelled blocks
)

// Difference is one node of the comparison of two objects: a block, map or list
// with the differences inside it, or one value. Op is empty for a container in
// which only something further inside differs in another way than by update;
// containers that are wholly new or gone have OpCreate or OpDelete throughout.
type Difference struct {
	Name      string // attribute or block name, map key, list position
	Label     string // of a labelled block
	Form      Form
	Path      string // pod.container["web"].image
	Op        Op
	Before    any // JSON value of a single value; nil where absent or Sensitive
	After     any
	Sensitive bool
	Effect    string // the field's effect, or that of the outermost field around it that has one
	Parts     []*Difference
	Hidden    int    // unchanged attributes (or elements) beside Parts
	Blocks    int    // unchanged blocks beside Parts
	Default   string // of a single value, as its field declares it
}

// AddFields adds what differs between two structs of type t. An invalid Value stands for
// an absent struct.
func (d *Difference) AddFields(t reflect.Type, before, after reflect.Value) {
	compareFields(d, t, before, after, "", "")
}

// AddField adds a field if its values differ; the effect is that of a change.
func (d *Difference) AddField(f Field, before, after reflect.Value, effect string) {
	compareField(d, f, before, after, "", effect)
}

func compareFields(d *Difference, t reflect.Type, b, a reflect.Value, path, effect string) {
	for _, f := range Fields(t) {
		// What is derived shows only where what people wrote looks the same.
		if f.Internal && (!f.Derived || len(d.Parts) > 0) || f.Label {
			continue
		}
		var fb, fa reflect.Value
		if b.IsValid() {
			fb = b.Field(f.Index)
		}
		if a.IsValid() {
			fa = a.Field(f.Index)
		}
		e := effect
		sparesPods := e == "rolls" && f.Effect == "in_place"
		if e == "" || sparesPods || f.Effect == EffectGrows || f.Effect == EffectFixed {
			e = f.Effect // others hold for everything inside, whatever that says itself
		}
		if f.Remain {
			compareFields(d, Deref(f.Type), reflect.Indirect(fb), reflect.Indirect(fa), path, e)
			continue
		}
		compareField(d, f, fb, fa, path, e)
	}
}

func compareField(d *Difference, f Field, b, a reflect.Value, path, effect string) {
	if f.Absent(b) && f.Absent(a) {
		return // as most fields of most objects, so no path is written for them
	}
	p := join(path, f.Name)
	t := Deref(f.Type)
	switch {
	case f.Block && t.Kind() == reflect.Slice:
		compareBlocks(d, f, b, a, p, effect)
	case f.Block || (t.Kind() == reflect.Struct && !IsScalar(t)):
		compareBlock(d, &Difference{Name: f.Name, Form: FormBlock, Path: p, Effect: effect}, t, PresentBlock(b), PresentBlock(a))
	case IsScalar(t):
		compareValue(d, &Difference{Name: f.Name, Form: FormAttribute, Path: p, Effect: effect, Default: f.Default}, f.Written(b), f.Written(a))
	case t.Kind() == reflect.Map:
		compareMap(d, &Difference{Name: f.Name, Form: FormMap, Path: p, Effect: effect}, reflect.Indirect(b), reflect.Indirect(a))
	case t.Kind() == reflect.Slice:
		compareList(d, &Difference{Name: f.Name, Form: FormList, Path: p, Effect: effect}, b, a)
	default:
		compareValue(d, &Difference{Name: f.Name, Form: FormAttribute, Path: p, Effect: effect}, b, a)
	}
}

// compareBlock adds a nested block, or counts it as unchanged.
func compareBlock(d, n *Difference, t reflect.Type, b, a reflect.Value) {
	switch {
	case !b.IsValid() && !a.IsValid():
		return
	case !b.IsValid():
		n.Op = OpCreate
	case !a.IsValid():
		n.Op = OpDelete
	case Equal(addressable(b), addressable(a)):
		d.Blocks++
		return
	default:
		n.Op = OpUpdate
	}
	compareFields(n, t, b, a, n.Path, n.Effect)
	d.Parts = append(d.Parts, n)
}

// compareBlocks compares repeated blocks: by label where they have one, else by position.
func compareBlocks(d *Difference, f Field, b, a reflect.Value, path, effect string) {
	t := Deref(f.Type).Elem()
	label, labelled := LabelField(t)
	if !labelled {
		for i := range max(length(b), length(a)) {
			p := path + "[" + strconv.Itoa(i) + "]"
			compareBlock(d, &Difference{Name: f.Name, Form: FormBlock, Path: p, Effect: effect}, Deref(t), at(b, i), at(a, i))
		}
		return
	}
	// Blocks that share a label, as mounts may, are matched in their order: each repetition adds a zero byte.
	name := func(v reflect.Value, seen map[string]reflect.Value) string {
		k := reflect.Indirect(v).Field(label.Index).String()
		for seen[k].IsValid() {
			k += "\x00"
		}
		seen[k] = v
		return k
	}
	var keys, was, is []string
	old, cur := map[string]reflect.Value{}, map[string]reflect.Value{}
	for i := range length(b) {
		was = append(was, name(at(b, i), old))
	}
	for i := range length(a) {
		is = append(is, name(at(a, i), cur))
	}
	keys = append(keys, is...)
	for i, k := range was {
		if _, ok := cur[k]; !ok {
			keys = slices.Insert(keys, min(i, len(keys)), k)
		}
	}
	for _, k := range keys {
		l := strings.TrimRight(k, "\x00")
		compareBlock(d, &Difference{Name: f.Name, Label: l, Form: FormBlock, Path: path + "[" + strconv.Quote(l) + "]", Effect: effect}, Deref(t), old[k], cur[k])
	}
	// The same blocks in another order: init containers run in order, and a
	// template is named by its content, so this matters.
	common := func(list []string, other map[string]reflect.Value) (out []string) {
		for _, k := range list {
			if _, ok := other[k]; ok {
				out = append(out, strings.TrimRight(k, "\x00"))
			}
		}
		return out
	}
	if x, y := common(was, cur), common(is, old); !slices.Equal(x, y) {
		d.Parts = append(d.Parts, &Difference{Name: f.Name, Form: FormOrder, Path: path, Op: OpUpdate, Before: texts(x), After: texts(y), Effect: effect})
	}
}

// compareValue adds one value, or counts it as unchanged.
func compareValue(d, n *Difference, b, a reflect.Value) {
	switch {
	case !b.IsValid() && !a.IsValid():
		return
	case !b.IsValid():
		n.Op = OpCreate
	case !a.IsValid():
		n.Op = OpDelete
	case Equal(addressable(b), addressable(a)):
		d.Hidden++
		return
	default:
		n.Op = OpUpdate
	}
	if b.IsValid() && b.Type() == sensitiveType || a.IsValid() && a.Type() == sensitiveType {
		n.Sensitive = true
	} else {
		n.Before, n.After = PlainValue(b), PlainValue(a)
	}
	d.Parts = append(d.Parts, n)
}

func compareMap(d, n *Difference, b, a reflect.Value) {
	if !setOp(d, n, b, a) {
		return
	}
	keys := map[string]bool{}
	for _, m := range []reflect.Value{b, a} {
		if m.IsValid() {
			for _, k := range m.MapKeys() {
				keys[k.String()] = true
			}
		}
	}
	get := func(m reflect.Value, k string) reflect.Value {
		if !m.IsValid() || m.Len() == 0 {
			return reflect.Value{}
		}
		return m.MapIndex(reflect.ValueOf(k).Convert(m.Type().Key()))
	}
	for _, k := range slices.Sorted(maps.Keys(keys)) {
		compareValue(n, &Difference{Name: k, Form: FormAttribute, Path: n.Path + "[" + strconv.Quote(k) + "]", Effect: n.Effect}, get(b, k), get(a, k))
	}
	d.Parts = append(d.Parts, n)
}

func compareList(d, n *Difference, b, a reflect.Value) {
	if !setOp(d, n, b, a) {
		return
	}
	for i := range max(length(b), length(a)) {
		compareValue(n, &Difference{Name: strconv.Itoa(i), Form: FormAttribute, Path: n.Path + "[" + strconv.Itoa(i) + "]", Effect: n.Effect}, at(b, i), at(a, i))
	}
	d.Parts = append(d.Parts, n)
}

// setOp sets the operation of a map or list, and returns false if there is nothing to add.
func setOp(d, n *Difference, b, a reflect.Value) bool {
	switch {
	case length(b) == 0 && length(a) == 0:
		return false
	case length(b) == 0:
		n.Op = OpCreate
	case length(a) == 0:
		n.Op = OpDelete
	case Equal(b, a):
		d.Hidden++
		return false
	default:
		n.Op = OpUpdate
	}
	return true
}

// Fields lists the values that differ, in order of declaration.
func (d *Difference) Fields() []FieldDiff {
	if d == nil {
		return nil
	}
	var out []FieldDiff
	d.leaves(func(x *Difference) {
		out = append(out, FieldDiff{Path: x.Path, Op: x.Op, Before: x.Before, After: x.After, Sensitive: x.Sensitive, Effect: x.Effect})
	})
	return out
}

func (d *Difference) leaves(yield func(*Difference)) {
	if len(d.Parts) == 0 && d.Path != "" {
		yield(d)
		return
	}
	for _, p := range d.Parts {
		p.leaves(yield)
	}
}

// Unchanged is the number of attributes, at any depth, that stay as they are
// beside those that differ.
func (d *Difference) Unchanged() int {
	if d == nil {
		return 0
	}
	n := d.Hidden
	for _, p := range d.Parts {
		n += p.Unchanged()
	}
	return n
}

func join(path, name string) string {
	if path == "" {
		return name
	}
	return path + "." + name
}

// PresentBlock returns the struct of a single block, or an invalid Value if a configuration
// has no such block.
func PresentBlock(v reflect.Value) reflect.Value {
	if v.IsValid() && v.Kind() == reflect.Struct && v.IsZero() {
		return reflect.Value{}
	}
	return reflect.Indirect(v)
}

// Absent reports whether a configuration surely says nothing of the field.
func (f *Field) Absent(v reflect.Value) bool {
	return !v.IsValid() || v.IsZero() && (f.Default == "" || v.Kind() == reflect.Pointer)
}

// Written returns the field's scalar value, or an invalid Value if a configuration leaves the
// attribute out: a zero that is not one by its default.
func (f *Field) Written(v reflect.Value) reflect.Value {
	v = reflect.Indirect(v)
	if v.IsValid() && f.Default == "" && v.IsZero() && f.Type.Kind() != reflect.Pointer {
		return reflect.Value{}
	}
	return v
}

func length(v reflect.Value) int {
	if !v.IsValid() {
		return 0
	}
	return v.Len()
}

func at(v reflect.Value, i int) reflect.Value {
	if i >= length(v) {
		return reflect.Value{}
	}
	return reflect.Indirect(v.Index(i))
}

func texts(list []string) []any {
	out := make([]any, len(list))
	for i, s := range list {
		out[i] = s
	}
	return out
}

// Summarizer is a scalar that people see by a summary: the bytes of a binary value would
// not help them.
type Summarizer interface{ Summary() string }

// Plainer is a type whose values are of several types to a reader.
type Plainer interface{ Plain() any }

// PlainValue returns a scalar as JSON carries it, or its summary.
func PlainValue(v reflect.Value) any {
	if !v.IsValid() {
		return nil
	}
	switch x := v.Interface().(type) {
	case Summarizer:
		return x.Summary()
	case Plainer:
		return x.Plain()
	}
	if m, ok := v.Interface().(encoding.TextMarshaler); ok {
		b, err := m.MarshalText()
		if err != nil {
			return fmt.Sprint(v.Interface())
		}
		return string(b)
	}
	switch v.Kind() {
	case reflect.String:
		return v.String()
	case reflect.Bool:
		return v.Bool()
	case reflect.Int, reflect.Int8, reflect.Int16, reflect.Int32, reflect.Int64:
		return float64(v.Int()) // as JSON would read it back
	case reflect.Float32, reflect.Float64:
		return v.Float()
	}
	return fmt.Sprint(v.Interface())
}
