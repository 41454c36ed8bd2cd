package decode

import (
	"encoding"
	"reflect"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/object/schema"
	"github.com/berthdev/berth/hcl/internal/syntax"
)

// direct converts a literal to a field directly from its text, without an intermediate value; most
// attributes of a large configuration are decoded this way. If it returns false, the general
// decoder has to decode the attribute or report mistakes, whatever is in the field.
// TestDirectAgrees compares the results of both.
func direct(dst reflect.Value, f form, a *syntax.Attribute) bool {
	if dst.Kind() == reflect.Pointer && f != formMap {
		return false
	}
	switch f {
	case formBool:
		b, ok := a.PlainBool()
		if ok {
			dst.SetBool(b)
		}
		return ok
	case formInt:
		n, ok := a.PlainInt()
		if ok {
			dst.SetInt(n)
		}
		return ok
	case formString, formText:
		s, ok := a.PlainText()
		if ok {
			dst.SetString(s)
		}
		return ok
	case formUnit:
		if n, ok := a.PlainInt(); ok {
			to, takes := dst.Addr().Interface().(schema.NumberSetter)
			return takes && to.SetNumber(float64(n)) == nil
		}
		s, ok := a.PlainText()
		to, takes := dst.Addr().Interface().(encoding.TextUnmarshaler)
		return ok && takes && to.UnmarshalText([]byte(s)) == nil
	case formSlice, formMap:
		switch to := dst.Addr().Interface().(type) {
		case *[]string:
			return a.PlainList(to)
		case *map[string]string:
			return syntax.PlainMap(a, to)
		case *map[string]object.Text:
			return syntax.PlainMap(a, to)
		}
	}
	return false
}
