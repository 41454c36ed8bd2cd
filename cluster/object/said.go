package object

import (
	"reflect"

	"github.com/berthdev/berth/cluster/object/schema"
)

// Item is one thing that a configuration says in a block.
//
// Deprecated: see Said.
type Item struct {
	Name  string
	Label string      // of a labelled block
	Form  schema.Form //  block, attribute, map or list
	// Value is the block's struct, the map, the list, or the attribute's value as
	// PlainValue takes it.
	Value reflect.Value
	Unit  bool // an attribute whose value has a text form
}

// Said lists what a configuration says of an object, and SaidIn what it says in one
// of its blocks, appended to a list: what Compare finds beside nothing, without the
// tree, the paths and the other side.
//
// Deprecated: use Compare.
func Said(to []Item, o Object) []Item {
	m := *o.Head()
	m.Labels = ownLabels(o)
	head := reflect.ValueOf(&m).Elem()
	for i := range metaFields {
		f := &metaFields[i]
		to = said(to, f, head.Field(f.Index))
	}
	return SaidIn(to, reflect.ValueOf(o.SpecPtr()).Elem())
}

// SaidIn is Said of a block's struct.
//
// Deprecated: use Compare.
func SaidIn(to []Item, v reflect.Value) []Item {
	fields := schema.Fields(v.Type())
	for i := range fields {
		f := &fields[i]
		switch {
		case f.Internal || f.Label:
		case f.Remain:
			if inner := reflect.Indirect(v.Field(f.Index)); inner.IsValid() {
				to = SaidIn(to, inner)
			}
		default:
			to = said(to, f, v.Field(f.Index))
		}
	}
	return to
}

// said adds a field, by the cases of schema.Difference.AddField.
func said(to []Item, f *schema.Field, v reflect.Value) []Item {
	if f.Absent(v) {
		return to
	}
	t := schema.Deref(f.Type)
	switch {
	case f.Block && t.Kind() == reflect.Slice:
		label, labelled := schema.LabelField(t.Elem())
		for i := range v.Len() {
			x := Item{Name: f.Name, Form: schema.FormBlock, Value: reflect.Indirect(v.Index(i))}
			if !x.Value.IsValid() {
				continue
			}
			if labelled {
				x.Label = x.Value.Field(label.Index).String()
			}
			to = append(to, x)
		}
		return to
	case f.Block || (t.Kind() == reflect.Struct && !f.Scalar):
		if v = schema.PresentBlock(v); v.IsValid() {
			to = append(to, Item{Name: f.Name, Form: schema.FormBlock, Value: v})
		}
	case !f.Scalar && t.Kind() == reflect.Map:
		if v = reflect.Indirect(v); v.Len() > 0 {
			to = append(to, Item{Name: f.Name, Form: schema.FormMap, Value: v})
		}
	case !f.Scalar && t.Kind() == reflect.Slice:
		if v.Len() > 0 {
			to = append(to, Item{Name: f.Name, Form: schema.FormList, Value: v})
		}
	default:
		if f.Scalar {
			v = f.Written(v)
		}
		if v.IsValid() {
			to = append(to, Item{Name: f.Name, Form: schema.FormAttribute, Value: v, Unit: f.Unit})
		}
	}
	return to
}
