package schema

import (
	"cmp"
	"reflect"
	"slices"
	"strings"
	"sync"
	"unicode"
)

// Element is an attribute or a block that a configuration may write in a body. The JSON schema,
// the manual and editors all describe the language by it.
type Element struct {
	Name     string
	Doc      string
	Type     string // of an attribute, as the manual names it: duration: `"5s"`
	Default  string
	Effect   string   // see Field
	Enum     []string // the values that it can have
	OrEmpty  bool     // the empty text as well, besides those of Enum
	Required bool
	Repeated bool
	Labels   []string     // of a block, what its labels are: NAME
	Body     *Body        // of a block; nil for an attribute
	Value    reflect.Type // of an attribute
}

// Body is what may stand in a block.
type Body struct {
	Name     string    // of the struct type: "http_probe"
	Labels   []Element // what the block is called by
	Elements []Element
	Open     bool // attributes of other names may stand here as well
}

var bodies = struct {
	sync.Mutex
	of map[reflect.Type]*Body
}{of: map[reflect.Type]*Body{}}

// BodyOf describes the blocks that are read into a struct type. Callers must not change it. A
// field called "*" says that attributes of any name may stand there.
func BodyOf(t reflect.Type) *Body {
	bodies.Lock()
	defer bodies.Unlock()
	return bodyOf(t)
}

func bodyOf(t reflect.Type) *Body {
	if b := bodies.of[t]; b != nil {
		return b
	}
	b := &Body{Name: snake(t.Name())}
	bodies.of[t] = b // a type may contain itself
	for _, f := range Flat(t) {
		switch {
		case f.Name == "*":
			b.Open = true
		case f.Label:
			l := elementOf(f)
			l.Required = true
			b.Labels = append(b.Labels, l)
		default:
			b.Elements = append(b.Elements, elementOf(f))
		}
	}
	return b
}

func elementOf(f Field) Element {
	e := Element{Name: f.Name, Doc: f.Doc, Default: cmp.Or(f.Default, f.Unsaid), Effect: f.Effect, Required: f.Required}
	e.Enum = slices.DeleteFunc(slices.Clone(f.Enum), func(s string) bool { return s == "" })
	e.OrEmpty = len(e.Enum) < len(f.Enum)
	if !f.Block {
		e.Type, e.Value = cmp.Or(f.TypeName, typeText(f.Type)), f.Type
		return e
	}
	inner := BlockType(f.Type)
	e.Type, e.Repeated, e.Body = "block", f.Type.Kind() == reflect.Slice, bodyOf(inner)
	for _, l := range Fields(inner) {
		if l.Label {
			e.Labels = append(e.Labels, strings.ToUpper(l.Name))
		}
	}
	return e
}

// Find returns the element of a name, or nil.
func (b *Body) Find(name string) *Element {
	if i := slices.IndexFunc(b.Elements, func(e Element) bool { return e.Name == name }); i >= 0 {
		return &b.Elements[i]
	}
	return nil
}

// TypeText returns what editors and the command line call the type of a field: as the manual, but
// without the marks of Markdown.
func TypeText(f Field) string {
	if f.Block {
		return "block"
	}
	e := elementOf(f)
	return e.PlainType()
}

// PlainType returns the type without the marks of Markdown.
func (e *Element) PlainType() string { return strings.ReplaceAll(e.Type, "`", "") }

// Typed is a type that the manual does not call a text, a number or the like.
type Typed interface{ TypeText() string }

// typeText returns what the manual calls a type.
func typeText(t reflect.Type) string {
	t = Deref(t)
	if typed, ok := reflect.Zero(t).Interface().(Typed); ok {
		return typed.TypeText()
	}
	switch {
	case t.Implements(textMarshaler):
		return "string"
	case t.Kind() == reflect.Int || t.Kind() == reflect.Int64 || t.Kind() == reflect.Uint:
		return "number"
	case t.Kind() == reflect.Bool:
		return "bool"
	case t.Kind() == reflect.Map:
		return "map of " + typeText(t.Elem())
	case t.Kind() == reflect.Slice:
		return "list of " + typeText(t.Elem())
	}
	return "string"
}

// snake writes the name of a Go type as names of blocks are written: HTTPProbe is "http_probe".
func snake(name string) string {
	var out []rune
	runes := []rune(name)
	for i, c := range runes {
		if unicode.IsUpper(c) && i > 0 && (unicode.IsLower(runes[i-1]) || i+1 < len(runes) && unicode.IsLower(runes[i+1])) {
			out = append(out, '_')
		}
		out = append(out, unicode.ToLower(c))
	}
	return string(out)
}
