package values

import (
	"encoding"
	"fmt"
	"reflect"

	"github.com/zclconf/go-cty/cty"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/object/schema"
	"github.com/berthdev/berth/hcl/internal/mark"
)

// host is implemented by kinds with a DNS name.
type host interface{ Host() string }

// Of returns an object as expressions see it. The values of a secret are placeholders.
func Of(o object.Object) cty.Value { return partsOf(o, nil) }

// partsOf returns an object's value with the selected attributes.
func partsOf(o object.Object, which *selection) cty.Value {
	m := o.Head()
	vals := map[string]cty.Value{}
	structValues(vals, reflect.ValueOf(o.SpecPtr()).Elem(), which)
	vals["name"], vals["namespace"] = cty.StringVal(m.Name), cty.StringVal(m.Namespace)
	if which.has("labels") {
		vals["labels"] = textMap(m.Labels)
	}
	if which.has("annotations") {
		vals["annotations"] = textMap(m.Annotations)
	}
	if w, ok := o.(interface{ Replicas() int }); ok && which.has("replicas") { // autoscaling keeps the number in the status
		vals["replicas"] = cty.NumberIntVal(int64(w.Replicas()))
	}
	if h, ok := o.(host); ok && which.has("host") {
		vals["host"] = cty.StringVal(h.Host())
	}
	if s, ok := o.(*object.Secret); ok {
		vals["data"], vals["binary_data"] = placeholders(m, s.Spec.Data, false), placeholders(m, s.Spec.BinaryData, true)
	}
	return cty.ObjectVal(vals)
}

// placeholders returns the placeholders for the values of a secret.
func placeholders(m *object.Meta, values map[string]object.Sensitive, binary bool) cty.Value {
	out := make(map[string]cty.Value, len(values))
	for k := range values {
		s := mark.Secret{SecretKey: object.SecretKey{Name: m.Name, Key: k}, Namespace: m.Namespace, Binary: binary}
		out[k] = cty.StringVal(s.String()).Mark(s)
	}
	return Map(out)
}

func structValues(vals map[string]cty.Value, v reflect.Value, which *selection) {
	for _, f := range schema.Fields(v.Type()) {
		switch fv := v.Field(f.Index); {
		case f.Internal:
		case f.Remain:
			if fv.Kind() == reflect.Pointer {
				if fv.IsNil() {
					continue
				}
				fv = fv.Elem()
			}
			structValues(vals, fv, which)
		case which.has(f.Name):
			vals[f.Name] = fieldValue(fv, which.within(f.Name))
		}
	}
}

func fieldValue(v reflect.Value, which *selection) cty.Value {
	if v.Kind() == reflect.Pointer && schema.IsScalar(v.Type().Elem()) {
		if v.IsNil() {
			return cty.NullVal(cty.DynamicPseudoType)
		}
		v = v.Elem()
	}
	switch x := v.Interface().(type) {
	case object.Amount:
		if !x.Percent {
			return cty.NumberIntVal(int64(x.N))
		}
	case object.Sensitive:
		return cty.NullVal(cty.String) // only secrets have it, see Of
	}
	if m, ok := v.Interface().(encoding.TextMarshaler); ok {
		b, err := m.MarshalText()
		if err != nil {
			return cty.NullVal(cty.String)
		}
		return cty.StringVal(string(b))
	}
	switch v.Kind() {
	case reflect.String:
		return cty.StringVal(v.String())
	case reflect.Int, reflect.Int64:
		return cty.NumberIntVal(v.Int())
	case reflect.Bool:
		return cty.BoolVal(v.Bool())
	case reflect.Pointer:
		if v.IsNil() {
			return cty.NullVal(cty.DynamicPseudoType)
		}
		return fieldValue(v.Elem(), which)
	case reflect.Struct:
		vals := map[string]cty.Value{}
		structValues(vals, v, which)
		return cty.ObjectVal(vals)
	case reflect.Map:
		vals := map[string]cty.Value{}
		for it := v.MapRange(); it.Next(); {
			vals[it.Key().String()] = fieldValue(it.Value(), nil)
		}
		return Map(vals)
	case reflect.Slice:
		return sliceValue(v)
	}
	return cty.StringVal(fmt.Sprint(v.Interface()))
}

// sliceValue returns a list or, for blocks with names, a map by name.
func sliceValue(v reflect.Value) cty.Value {
	if label, ok := schema.LabelField(v.Type().Elem()); ok {
		vals := map[string]cty.Value{}
		for i := range v.Len() {
			vals[v.Index(i).Field(label.Index).String()] = fieldValue(v.Index(i), nil)
		}
		return cty.ObjectVal(vals)
	}
	var vals []cty.Value
	for i := range v.Len() {
		vals = append(vals, fieldValue(v.Index(i), nil))
	}
	if v.Type().Elem().Kind() == reflect.String {
		if len(vals) == 0 {
			return cty.ListValEmpty(cty.String)
		}
		return cty.ListVal(vals)
	}
	return cty.TupleVal(vals)
}

func textMap(m map[string]string) cty.Value {
	vals := make(map[string]cty.Value, len(m))
	for k, v := range m {
		vals[k] = cty.StringVal(v)
	}
	return Map(vals)
}

// Map returns a map of values of one type; an empty one is a map of strings.
func Map(vals map[string]cty.Value) cty.Value {
	if len(vals) == 0 {
		return cty.MapValEmpty(cty.String)
	}
	return cty.MapVal(vals)
}

// Text returns a text, or "" for other values.
func Text(v cty.Value) string {
	if v.Type() != cty.String || !v.IsKnown() || v.IsNull() {
		return ""
	}
	return v.AsString()
}

// Uniform converts a tuple whose elements have the same type to a list.
func Uniform(v cty.Value) cty.Value {
	v, marks := v.Unmark()
	t := v.Type()
	if !t.IsTupleType() || !v.IsKnown() || v.IsNull() || t.Length() < 2 {
		return v.WithMarks(marks)
	}
	types := t.TupleElementTypes()
	for _, e := range types[1:] {
		if !e.Equals(types[0]) {
			return v.WithMarks(marks)
		}
	}
	if types[0] == cty.DynamicPseudoType {
		return v.WithMarks(marks)
	}
	return cty.ListVal(v.AsValueSlice()).WithMarks(marks)
}

// hiddenValue stands for the sensitive variables of instances.
const hiddenValue = "(sensitive value)"

// OfInstance returns an instance of a resource type as policies see it: an object with its variables,
// those that its controller has set included, and the outputs that have other names.
func OfInstance(in *object.Instance) cty.Value {
	vals := map[string]cty.Value{}
	for _, values := range []map[string]object.Value{in.Spec.Outputs, in.Spec.Vars, in.Spec.Controlled} {
		for name, text := range values {
			if v, err := FromJSON(text); err == nil {
				vals[name] = v
			}
		}
	}
	for name := range in.SensitiveValues() {
		vals[name] = cty.StringVal(hiddenValue)
	}
	vals["name"], vals["namespace"] = cty.StringVal(in.Name), cty.StringVal(in.Namespace)
	vals["labels"], vals["annotations"] = textMap(in.Labels), textMap(in.Annotations)
	return cty.ObjectVal(vals)
}
