package syntax

import (
	"regexp"
	"slices"
	"sync"

	"github.com/hashicorp/hcl/v2"
	"github.com/zclconf/go-cty/cty"
	"go.yaml.in/yaml/v3"

	"github.com/berthdev/berth/cluster/yamlfile"
	"github.com/berthdev/berth/hcl/internal/diag"
	"github.com/berthdev/berth/hcl/internal/limit"
)

// Value returns the value of an entry for a variable of a type, to which it is not yet converted. The
// type decides what text without quotation marks means, and not the rules of YAML, by which the
// password 0123 is the number 83.
func (e YAMLEntry) Value(t cty.Type, sensitive bool) (cty.Value, *hcl.Diagnostic) {
	y := yamlReader{YAMLEntry: e, sensitive: sensitive}
	v := y.value(e.node, t)
	return v, y.mistake
}

// yamlReader reads the value of one entry.
type yamlReader struct {
	YAMLEntry
	sensitive bool
	mistake   *hcl.Diagnostic // the first
}

var yamlTags = []string{"!!str", "!!null", "!!bool", "!!int", "!!float", "!!timestamp", "!!map", "!!seq"}

func (y *yamlReader) value(at *yaml.Node, t cty.Type) cty.Value {
	n := yamlfile.Resolved(at)
	switch {
	case n.Style&yaml.TaggedStyle != 0 && !slices.Contains(yamlTags, n.Tag):
		return y.refuse(n, "begins with !, which YAML reads as a tag. Write a string in quotation marks")
	case n.Kind == yaml.MappingNode:
		attrs := map[string]cty.Value{}
		for _, p := range yamlfile.Pairs(n) {
			attrs[p.Key.Value] = y.value(p.Value, typeOfKey(t, p.Key.Value))
		}
		return cty.ObjectVal(attrs)
	case n.Kind == yaml.SequenceNode:
		elems := make([]cty.Value, len(n.Content))
		for i, c := range n.Content {
			elems[i] = y.value(c, typeOfIndex(t, i))
		}
		return cty.TupleVal(elems)
	case n.Anchor != "" && !y.file.aliased[n] && (y.sensitive || n.Value == ""):
		return y.refuse(n, "begins with &, which YAML reads as an anchor, and no alias uses it. Write a string in quotation marks")
	case n.Tag == "!!null":
		mayBeText := t == cty.String || y.sensitive && t == cty.DynamicPseudoType
		if mayBeText && (y.sensitive || at == y.node) && n.Style&yaml.TaggedStyle == 0 {
			return y.refuse(n, "is missing, begins with #, or is a word that YAML reads as null. Write a string in quotation marks, or !!null for no value")
		}
		return cty.NullVal(cty.DynamicPseudoType)
	case n.Style&^yaml.TaggedStyle != 0 || n.Style != 0 && n.Tag == "!!str": // quoted, a block, or tagged as a string
		return cty.StringVal(n.Value)
	}
	return y.plain(n, t)
}

var leadingZero = regexp.MustCompile(`^[-+]?0[\d_]+$`)

// plain returns the value of text without quotation marks. Unless the type asks for a number or a bool,
// it becomes one only if a conversion to a string restores the text.
func (y *yamlReader) plain(n *yaml.Node, t cty.Type) cty.Value {
	var b bool
	var i int64
	switch {
	case t == cty.String:
	case t == cty.Bool && n.Decode(&b) == nil:
		return cty.BoolVal(b)
	case t == cty.Number && leadingZero.MatchString(n.Value):
		return y.refuse(n, "begins with 0, so it may be octal or decimal. Remove the 0, or begin an octal number with 0o")
	case t == cty.Number && n.Tag == "!!int" && n.Decode(&i) == nil:
		return cty.NumberIntVal(i)
	case t == cty.Number || IsPlainNumber(n.Value):
		if v, err := cty.ParseNumberVal(n.Value); err == nil {
			if v.AsBigFloat().IsInf() || limit.Exceeded(v) != "" {
				return y.refuse(n, "is a number that is too large or too small")
			}
			return v
		}
	case n.Value == "true" || n.Value == "false":
		return cty.BoolVal(n.Value == "true")
	}
	return cty.StringVal(n.Value)
}

var plainNumber = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`^(0|-?[1-9]\d{0,49}|-?(0|[1-9]\d{0,49})\.\d{0,49}[1-9])$`)
})

// IsPlainNumber reports whether a text is a number whose conversion to a string gives the same text.
func IsPlainNumber(text string) bool { return plainNumber().MatchString(text) }

func (y *yamlReader) refuse(n *yaml.Node, problem string) cty.Value {
	if y.mistake == nil {
		y.mistake = diag.At(y.file.at(n), "Invalid value for a variable", "A value of variable %q %s.", y.Name, problem)
	}
	return cty.DynamicVal
}

// typeOfKey returns the type that a type gives to the value of a key; any type if it has none.
func typeOfKey(t cty.Type, key string) cty.Type {
	switch {
	case t.IsMapType():
		return t.ElementType()
	case t.IsObjectType() && t.HasAttribute(key):
		return t.AttributeType(key)
	}
	return cty.DynamicPseudoType
}

// typeOfIndex is like typeOfKey for an element of a sequence.
func typeOfIndex(t cty.Type, i int) cty.Type {
	switch {
	case t.IsListType() || t.IsSetType():
		return t.ElementType()
	case t.IsTupleType() && i < t.Length():
		return t.TupleElementType(i)
	}
	return cty.DynamicPseudoType
}
