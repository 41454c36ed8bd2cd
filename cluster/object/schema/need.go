package schema

import (
	"reflect"
	"strconv"

	"github.com/berthdev/berth/cluster/object/formats"
)

// Need is the format that is needed to understand a value.
type Need struct {
	Format int
	What   string // the part that needs it, such as "containers.nice"; empty for format 1
}

// Formed is a struct with a field that accepts more than it did in an earlier format. The tag
// later:"FORM" of the field names what is new.
type Formed interface {
	// HasForm reports whether the struct uses its fields in that form.
	HasForm(form string) bool
}

func (n *Need) raise(format int, what func() string) {
	if format > n.Format {
		*n = Need{format, what()}
	}
}

// Add raises the need to that of everything in v.
func (n *Need) Add(v reflect.Value) {
	switch v.Kind() {
	case reflect.Pointer, reflect.Interface:
		if !v.IsNil() {
			n.Add(v.Elem())
		}
	case reflect.Slice, reflect.Array:
		if mayDiffer(v.Type()) {
			for i := range v.Len() {
				n.Add(v.Index(i))
			}
		}
	case reflect.Map:
		if mayDiffer(v.Type()) {
			for i := v.MapRange(); i.Next(); {
				n.Add(i.Value())
			}
		}
	case reflect.Struct:
		switch formOf(v.Type()) {
		case kindedType:
			if kind := v.Interface().(Kinded).HeldKind(); kind != "" {
				n.raise(formats.Since(kind), func() string { return "kind " + kind })
				n.Add(v.Field(0))
			}
		case structType:
			n.addFields(v)
		}
	}
}

func (n *Need) addFields(v reflect.Value) {
	for _, f := range laterFields(v.Type()) {
		field := v.Field(f.index)
		if f.omit || field.IsZero() {
			continue
		}
		n.raise(f.since, func() string { return f.name })
		if f.formed > n.Format && v.Interface().(Formed).HasForm(f.form) {
			*n = Need{f.formed, f.name + " (" + f.form + ")"}
		}
		for value, since := range f.values {
			if since > n.Format && says(field, value) {
				*n = Need{since, f.name + " = " + strconv.Quote(value)}
			}
		}
		if f.deep {
			inner := *n
			if inner.Add(field); inner.Format > n.Format {
				*n = inner
				if f.name != "" && f.name != "spec" && f.name != "meta" && f.name != "status" {
					n.What = f.name + "." + n.What
				}
			}
		}
	}
}

// says reports whether a text, or a list of texts, has a value.
func says(v reflect.Value, value string) bool {
	switch v.Kind() {
	case reflect.String:
		return v.String() == value
	case reflect.Pointer:
		return !v.IsNil() && says(v.Elem(), value)
	case reflect.Slice, reflect.Array:
		for i := range v.Len() {
			if says(v.Index(i), value) {
				return true
			}
		}
	}
	return false
}
