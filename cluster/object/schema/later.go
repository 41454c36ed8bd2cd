package schema

import (
	"path"
	"reflect"
	"strings"
	"sync"

	"github.com/berthdev/berth/cluster/object/formats"
)

var (
	laterMutex sync.Mutex
	laterCache sync.Map // reflect.Type -> []laterField
)

// Pretend lets words come with a format, until undo is called: see formats.Pretend.
func Pretend(format int, words ...string) (undo func()) {
	restore := formats.Pretend(format, words...)
	forget := func() {
		fieldCache.Clear()
		laterCache.Clear()
		bodies.Lock()
		clear(bodies.of)
		bodies.Unlock()
	}
	forget()
	return func() {
		restore()
		forget()
	}
}

// laterField is a field in which there may be something that a later format than the
// first one brought.
type laterField struct {
	index  int
	name   string         // in JSON
	since  int            // format of the field itself
	values map[string]int // formats of later values, if it is a text or a list of texts
	form   string         // a later form of its value; see Formed
	formed int            // format of that form
	omit   bool           // older releases may lose it
	deep   bool           // the values in it may have later fields
}

// laterFields lists the fields of a struct type in which there may be something later.
func laterFields(t reflect.Type) []laterField {
	if f, ok := laterCache.Load(t); ok {
		return f.([]laterField)
	}
	laterMutex.Lock()
	defer laterMutex.Unlock()
	// Types may contain themselves, so all that are reachable are decided together.
	reached := map[reflect.Type][]laterField{}
	reachStructs(t, reached)
	deep := map[reflect.Type]bool{}
	isDeep := func(t reflect.Type) bool { return deep[t] || formOf(t) == kindedType || cachedDeep(t) }
	for changed := true; changed; {
		changed = false
		for s, fields := range reached {
			if deep[s] {
				continue
			}
			for _, f := range fields {
				inner := ElementType(s.Field(f.index).Type)
				if f.since > 1 || f.values != nil || f.form != "" || isDeep(inner) {
					deep[s], changed = true, true
					break
				}
			}
		}
	}
	for s, fields := range reached {
		var later []laterField
		for _, f := range fields {
			inner := ElementType(s.Field(f.index).Type)
			f.deep = isDeep(inner)
			if f.since > 1 || f.values != nil || f.form != "" || f.deep {
				later = append(later, f)
			}
		}
		laterCache.Store(s, later)
	}
	f, _ := laterCache.Load(t)
	return f.([]laterField)
}

func cachedDeep(t reflect.Type) bool {
	f, ok := laterCache.Load(t)
	return ok && len(f.([]laterField)) > 0
}

// reachStructs collects the struct types without known fields that a struct type leads to.
func reachStructs(t reflect.Type, reached map[reflect.Type][]laterField) {
	if _, done := reached[t]; done {
		return
	}
	if _, done := laterCache.Load(t); done {
		return
	}
	reached[t] = nil
	var fields []laterField
	for i := range t.NumField() {
		sf := t.Field(i)
		name, _, _ := strings.Cut(sf.Tag.Get("json"), ",")
		if !sf.IsExported() || name == "-" {
			continue
		}
		f := laterField{index: i, name: name, since: 1, omit: sf.Tag.Get("older") == "omit"}
		if name != "" && inVocabulary(t) {
			word := t.Name() + "." + name
			f.since = formats.Since(word)
			if f.form = sf.Tag.Get("later"); f.form != "" {
				f.formed = formats.Since(FormWord(word, f.form))
			}
			for _, v := range EnumOf(sf) {
				if n := formats.Since(word + "=" + v); n > f.since {
					if f.values == nil {
						f.values = map[string]int{}
					}
					f.values[v] = n
				}
			}
		}
		fields = append(fields, f)
		if inner := ElementType(sf.Type); formOf(inner) == structType {
			reachStructs(inner, reached)
		}
	}
	reached[t] = fields
}

// inVocabulary reports whether a type belongs to package object or to one below it. The files of the formats name
// types without their package, so they do not apply to a type of the same name elsewhere.
func inVocabulary(t reflect.Type) bool {
	objectPackage := path.Dir(reflect.TypeFor[laterField]().PkgPath())
	return strings.HasPrefix(t.PkgPath(), objectPackage)
}

// ElementType returns what pointers, lists and maps of a type lead to.
func ElementType(t reflect.Type) reflect.Type {
	for {
		switch t.Kind() {
		case reflect.Pointer, reflect.Slice, reflect.Array, reflect.Map:
			t = t.Elem()
		default:
			return t
		}
	}
}

// mayDiffer reports whether a value of the type may have something later in it.
func mayDiffer(t reflect.Type) bool {
	t = ElementType(t)
	switch formOf(t) {
	case kindedType:
		return true
	case structType:
		return len(laterFields(t)) > 0
	}
	return t.Kind() == reflect.Interface
}

// EnumOf lists the values that a field's enum tag allows.
func EnumOf(f reflect.StructField) []string {
	var out []string
	for v := range strings.SplitSeq(f.Tag.Get("enum"), ",") {
		if v != "" {
			out = append(out, v)
		}
	}
	return out
}

// FormWord returns the word for the later form of a field, as the files of the formats list it.
func FormWord(field, form string) string { return field + "=<" + form + ">" }
