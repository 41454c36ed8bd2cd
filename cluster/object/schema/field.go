package schema

import (
	"encoding"
	"reflect"
	"slices"
	"strings"
	"sync"

	"github.com/berthdev/berth/cluster/object/formats"
)

// Field describes a field of a spec struct by its tags:
//
//	hcl:"name"           an attribute
//	hcl:"name,required"  an attribute that must be there
//	hcl:"name,block"     a nested block; of a slice, any number of them; a map is not a block
//	hcl:"name,label"     the block's label
//	hcl:",remain"        the fields of the struct (or pointer to struct) stand here
//	hcl:"-"              not configuration: set by people's commands or by Berth itself
//	hcl:"-,settled"      the same, but written by an apply: KeepOperational leaves it alone
//	hcl:"-,derived"      the same, but the language derives it from what people write: it is compared
//	doc default enum     what they say; enum values are separated by commas
//	zero:"valid"         a required number may be 0
//	type                 what the manual calls the type, if not as usual
//	host                 the value by which it reaches the machines: see object.Reaches
//	effect               what a change of it does: rolls, scales, in_place, reloads, replaces, new_pods,
//	                     grows, fixed; all but the last two hold for everything inside the field,
//	                     whatever that says itself
type Field struct {
	Name     string // as in HCL
	JSON     string // as in JSON
	Go       string
	Index    int
	Type     reflect.Type
	TypeName string // what the manual calls the type, if not as usual
	Doc      string
	Default  string
	Implied  string // the default, of a field that came later than its type: zero stands for it
	Unsaid   string // the same as Implied
	Enum     []string
	Effect   string
	Required bool
	Zero     bool // a required number may be 0
	Block    bool
	Label    bool
	Remain   bool
	Internal bool // hcl:"-" or no hcl tag
	Settled  bool
	Derived  bool
	Host     string // the value by which it reaches the machines: see object.Reaches
	Scalar   bool   // see IsScalar; of the type that a pointer points to
	Unit     bool   // values have a text form
}

var fieldCache sync.Map // reflect.Type -> []Field

// Fields lists the fields of a struct type in their order of declaration. The
// diff, the decoder, validation, the reference table and the JSON schema all
// walk it, so that none can know a field that another does not.
func Fields(t reflect.Type) []Field {
	if t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	if f, ok := fieldCache.Load(t); ok {
		return f.([]Field)
	}
	var out []Field
	for i := range t.NumField() {
		sf := t.Field(i)
		if !sf.IsExported() || sf.Tag.Get("json") == "-" {
			continue
		}
		f := Field{Go: sf.Name, Index: i, Type: sf.Type, TypeName: sf.Tag.Get("type"), Doc: sf.Tag.Get("doc"), Default: sf.Tag.Get("default"), Effect: sf.Tag.Get("effect")}
		f.JSON, _, _ = strings.Cut(sf.Tag.Get("json"), ",")
		name, opts, _ := strings.Cut(sf.Tag.Get("hcl"), ",")
		f.Name = name
		f.Internal = name == "-" || sf.Tag.Get("hcl") == ""
		if f.Internal {
			f.Name = f.JSON
		}
		f.Host, f.Zero = hostTag(sf.Tag, name), sf.Tag.Get("zero") == "valid"
		for o := range strings.SplitSeq(opts, ",") {
			switch o {
			case "required":
				f.Required = true
			case "block":
				f.Block = true
			case "label":
				f.Label = true
			case "remain":
				f.Remain = true
			case "settled":
				f.Settled = true
			case "derived":
				f.Derived = true
			}
		}
		if e, ok := sf.Tag.Lookup("enum"); ok {
			f.Enum = strings.Split(e, ",")
		}
		if f.Default != "" && formats.Added(t.Name(), f.JSON) { // older releases neither write nor keep it
			f.Implied, f.Unsaid, f.Default = f.Default, f.Default, ""
			if f.Enum != nil && !slices.Contains(f.Enum, "") {
				f.Enum = append([]string{""}, f.Enum...)
			}
		}
		f.Scalar, f.Unit = IsScalar(Deref(f.Type)), Deref(f.Type).Implements(textMarshaler)
		out = append(out, f)
	}
	fieldCache.Store(t, out)
	return out
}

// LabelField is the field that names the blocks of a struct type, if it has one;
// lists of such blocks are compared by name, not by position.
func LabelField(t reflect.Type) (Field, bool) {
	if t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	if t.Kind() != reflect.Struct {
		return Field{}, false
	}
	for _, f := range Fields(t) {
		if f.Label {
			return f, true
		}
	}
	return Field{}, false
}

var textMarshaler = reflect.TypeFor[encoding.TextMarshaler]()

// NumberSetter is a unit type that a bare number may stand for.
type NumberSetter interface{ SetNumber(float64) error }

// Kinded is a struct whose one field is an object of some kind. HeldKind returns the kind, or
// nothing if the field is empty.
type Kinded interface{ HeldKind() string }

// IsScalar reports whether values of the type are one value to a reader: a
// string, number, boolean, time or a unit with a text form.
func IsScalar(t reflect.Type) bool { return formOf(t) == scalarType }

// typeForm says what values of a type consist of.
type typeForm int

const (
	scalarType    typeForm = iota
	structType             // fields
	kindedType             // one object, see Kinded
	containerType          // elements
)

var typeForms sync.Map // reflect.Type -> typeForm

func formOf(t reflect.Type) typeForm {
	if known, ok := typeForms.Load(t); ok {
		return known.(typeForm)
	}
	form := findForm(t)
	typeForms.Store(t, form)
	return form
}

func findForm(t reflect.Type) typeForm {
	switch {
	case t.Kind() == reflect.Struct && t.Implements(reflect.TypeFor[Kinded]()):
		return kindedType
	case t.Implements(textMarshaler), reflect.PointerTo(t).Implements(textMarshaler), t == sensitiveType:
		return scalarType
	}
	switch t.Kind() {
	case reflect.Struct:
		return structType
	case reflect.Slice, reflect.Map, reflect.Pointer, reflect.Interface:
		return containerType
	}
	return scalarType
}

// Flat lists the fields that a configuration can write in a struct, with those of remain
// structs in their place.
func Flat(t reflect.Type) []Field {
	var out []Field
	for _, f := range Fields(t) {
		switch {
		case f.Internal:
		case f.Remain:
			out = append(out, Flat(Deref(f.Type))...)
		default:
			out = append(out, f)
		}
	}
	return out
}

// BlockType returns the struct type behind the lists and pointers of a block field.
func BlockType(t reflect.Type) reflect.Type {
	for t.Kind() == reflect.Slice || t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	return t
}

// hostTag returns the value by which a field reaches the machines; empty: by none.
func hostTag(tag reflect.StructTag, name string) string {
	if strings.HasPrefix(name, "host_") {
		return "*"
	}
	return tag.Get("host")
}

// Deref returns the type that a pointer type points to, or the type itself.
func Deref(t reflect.Type) reflect.Type {
	if t.Kind() == reflect.Pointer {
		return t.Elem()
	}
	return t
}
