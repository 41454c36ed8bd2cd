package decode

import (
	"encoding"
	"maps"
	"math/big"
	"reflect"
	"slices"
	"strconv"

	"github.com/zclconf/go-cty/cty"
	"github.com/zclconf/go-cty/cty/convert"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/object/schema"
	"github.com/berthdev/berth/cluster/plan"
	"github.com/berthdev/berth/hcl/internal/diag"
	"github.com/berthdev/berth/hcl/internal/mark"
	"github.com/berthdev/berth/hcl/internal/syntax"
)

// value converts a value to a field. marks are those of the collections around it.
func (d *Decoder) value(dst reflect.Value, f form, v cty.Value, marks cty.ValueMarks, src *syntax.Source, at syntax.Span, p *Path) {
	if v.IsMarked() {
		var own cty.ValueMarks
		v, own = v.Unmark()
		marks = mark.Union(marks, own)
	}
	if !v.IsKnown() && d.StandIns && f == formSensitive {
		v = cty.StringVal(plan.UnknownValue)
	}
	if !v.IsKnown() {
		d.NotKnown(src, at, p)
		return
	}
	if dst.Kind() == reflect.Pointer && f != formMap { // its zero value differs from an attribute that is not set
		dst.Set(reflect.New(dst.Type().Elem()))
		dst = dst.Elem()
	}
	if v.IsNull() {
		d.Fail(src, at, p, "Missing value", "There is null where %s is needed.", wanted(dst.Type(), f))
		return
	}
	switch f {
	case formMap:
		d.mapValue(dst, v, marks, src, at, p)
		return
	case formSlice:
		d.sliceValue(dst, v, marks, src, at, p)
		return
	}
	if len(marks) > 0 && !d.allowed(dst, f, v, marks, src, at, p) {
		return
	}
	if f == formText && d.ResourceType != "" && !d.readsOwnSecrets(v, marks, src, at, p) {
		return
	}
	if f == formText && d.container != nil && !d.hasNoLookalike(v, marks, src, at, p) {
		return
	}
	d.scalar(dst, f, v, src, at, p)
}

func (d *Decoder) scalar(dst reflect.Value, f form, v cty.Value, src *syntax.Source, at syntax.Span, p *Path) {
	t := v.Type()
	if t == cty.Number && v.AsBigFloat().IsInf() {
		d.Fail(src, at, p, "Infinite number", "This number is infinite: something is divided by zero, or too large.")
		return
	}
	if t.IsObjectType() && t.HasAttribute("ref") && f == formString { // image.NAME
		d.Fail(src, at, p, "Invalid type", "A string is required here, not an object. To use its ref, add .ref.")
		return
	}
	mismatch := func() {
		d.Fail(src, at, p, "Invalid type", "%s is required here, not %s.", diag.Capital(wanted(dst.Type(), f)), diag.Describe(v))
	}
	switch f {
	case formString, formText, formSensitive:
		if t != cty.String {
			c, err := convert.Convert(v, cty.String)
			if err != nil {
				mismatch()
				return
			}
			v = c
		}
		if text := d.original(v.AsString()); f == formSensitive {
			dst.Set(reflect.ValueOf(object.NewSensitive(text)))
		} else {
			dst.SetString(text)
		}
	case formBool:
		c, err := convert.Convert(v, cty.Bool)
		if err != nil {
			mismatch()
			return
		}
		dst.SetBool(c.True())
	case formInt:
		c, err := convert.Convert(v, cty.Number)
		if err != nil {
			mismatch()
			return
		}
		n, acc := c.AsBigFloat().Int64()
		if acc != big.Exact {
			d.Fail(src, at, p, "Invalid number", "A whole number is required here, not %s.", c.AsBigFloat().Text('g', 12))
			return
		}
		dst.SetInt(n)
	case formUnit:
		d.unit(dst, v, src, at, p, mismatch)
	default:
		mismatch()
	}
}

// unit converts a value for types with a text form; some also accept a plain number.
func (d *Decoder) unit(dst reflect.Value, v cty.Value, src *syntax.Source, at syntax.Span, p *Path, mismatch func()) {
	ptr := dst.Addr().Interface()
	if v.Type() == cty.Number {
		n := v.AsBigFloat()
		if s, ok := ptr.(schema.NumberSetter); ok {
			f, _ := n.Float64()
			if err := s.SetNumber(f); err != nil {
				d.Fail(src, at, p, "Invalid value", "%s.", diag.Capital(err.Error()))
			}
			return
		}
		if u, ok := ptr.(encoding.TextUnmarshaler); ok {
			if err := u.UnmarshalText([]byte(n.Text('f', -1))); err != nil {
				summary := "Missing unit"
				if dst.Type() == reflect.TypeFor[object.FileMode]() {
					summary = "Number instead of a string"
				}
				d.Fail(src, at, p, summary, "%s.", diag.Capital(err.Error()))
			}
			return
		}
	}
	if v.Type() != cty.String {
		mismatch()
		return
	}
	u, ok := ptr.(encoding.TextUnmarshaler)
	if !ok {
		dst.SetString(v.AsString()) // PortRef
		return
	}
	if err := u.UnmarshalText([]byte(v.AsString())); err != nil {
		d.Fail(src, at, p, "Invalid value", "%s.", diag.Capital(err.Error()))
	}
}

func (d *Decoder) mapValue(dst reflect.Value, v cty.Value, marks cty.ValueMarks, src *syntax.Source, at syntax.Span, p *Path) {
	if t := v.Type(); !t.IsObjectType() && !t.IsMapType() {
		d.Fail(src, at, p, "Invalid type", "%s is required here, not %s.", diag.Capital(wanted(dst.Type(), formMap)), diag.Describe(v))
		return
	}
	if dst.Kind() == reflect.Pointer { // it stays nil for an empty map
		m := reflect.New(dst.Type().Elem())
		if d.mapValue(m.Elem(), v, marks, src, at, p); m.Elem().Len() > 0 {
			dst.Set(m)
		}
		return
	}
	elems := v.AsValueMap()
	if !d.openKeys(formOf(dst.Type().Elem()), elems, marks, src, at, p) {
		return
	}
	if len(marks) == 0 && len(elems) > 0 { // the usual case
		switch to := dst.Addr().Interface().(type) {
		case *map[string]string:
			if plainTexts(to, elems, d.original) {
				return
			}
		case *map[string]object.Text:
			if !anyLooksLikeSecret(elems) && plainTexts(to, elems, d.original) {
				return
			}
		}
	}
	m := reflect.MakeMapWithSize(dst.Type(), len(elems))
	et := dst.Type().Elem()
	f := formOf(et)
	for _, k := range slices.Sorted(maps.Keys(elems)) { // for a stable order of diagnostics
		e := reflect.New(et).Elem()
		d.value(e, f, elems[k], marks, src, at, &Path{p, "[" + strconv.Quote(k) + "]"})
		m.SetMapIndex(reflect.ValueOf(k), e)
	}
	if m.Len() > 0 {
		dst.Set(m)
	}
}

// anyLooksLikeSecret reports whether an unmarked text among some values has the form of a reference to a secret.
func anyLooksLikeSecret(elems map[string]cty.Value) bool {
	for _, v := range elems {
		if !v.IsMarked() && v.Type() == cty.String && v.IsKnown() && !v.IsNull() && len(object.Text(v.AsString()).Secrets()) > 0 {
			return true
		}
	}
	return false
}

// plainTexts fills a map if all values are unmarked texts; otherwise it changes nothing and returns
// false.
func plainTexts[T ~string](to *map[string]T, elems map[string]cty.Value, original func(string) string) bool {
	m := make(map[string]T, len(elems))
	for k, v := range elems {
		if v.IsMarked() || v.Type() != cty.String || v.IsNull() || !v.IsKnown() {
			return false
		}
		m[k] = T(original(v.AsString()))
	}
	*to = m
	return true
}

func (d *Decoder) sliceValue(dst reflect.Value, v cty.Value, marks cty.ValueMarks, src *syntax.Source, at syntax.Span, p *Path) {
	if t := v.Type(); !t.IsTupleType() && !t.IsListType() && !t.IsSetType() {
		d.Fail(src, at, p, "Invalid type", "%s is required here, not %s.", diag.Capital(wanted(dst.Type(), formSlice)), diag.Describe(v))
		return
	}
	et := dst.Type().Elem()
	f := formOf(et)
	n := v.LengthInt()
	if n == 0 {
		return
	}
	s := reflect.MakeSlice(dst.Type(), n, n)
	i := 0
	for it := v.ElementIterator(); it.Next(); i++ {
		_, e := it.Element()
		d.value(s.Index(i), f, e, marks, src, at, &Path{p, "[" + strconv.Itoa(i) + "]"})
	}
	dst.Set(s)
}

// wanted describes what a field accepts, with an article.
func wanted(t reflect.Type, f form) string {
	switch f {
	case formString, formText, formSensitive:
		return "a string"
	case formInt:
		return "a whole number"
	case formBool:
		return "true or false"
	case formMap:
		if schema.ElementType(t).Kind() == reflect.Int {
			return "a map of numbers such as { gpu = 1 }"
		}
		return "a map of strings such as { key = \"value\" }"
	case formSlice:
		return "a list such as [\"a\", \"b\"]"
	}
	switch t {
	case reflect.TypeFor[object.CPU]():
		return "an amount of cpu such as \"250m\" or 1.5"
	case reflect.TypeFor[object.Bytes]():
		return "an amount of bytes such as \"64Mi\""
	case reflect.TypeFor[object.LockedMemory]():
		return "an amount of bytes such as \"64Mi\", or \"unlimited\""
	case reflect.TypeFor[object.Duration]():
		return "a duration such as \"5s\""
	case reflect.TypeFor[object.Amount]():
		return "a number or a share such as \"25%\""
	case reflect.TypeFor[object.Utilization]():
		return "a percentage such as \"70%\""
	case reflect.TypeFor[object.PortRef]():
		return "a port by number or name"
	case reflect.TypeFor[object.FileMode]():
		return "a mode such as \"0640\""
	case reflect.TypeFor[object.Binary]():
		return "base64, such as filebase64(\"FILE\")"
	}
	return "another value"
}
