package schema

import "reflect"

// KeepOperational copies the operational fields (hcl:"-") of a struct into another of the same
// type, except for those that an apply settles or derives.
func KeepOperational(to, from reflect.Value) {
	for _, f := range Fields(to.Type()) {
		t, s := to.Field(f.Index), from.Field(f.Index)
		switch {
		case f.Settled, f.Derived:
		case f.Internal:
			t.Set(s)
		case f.Type.Kind() == reflect.Struct && !IsScalar(f.Type):
			KeepOperational(t, s)
		case f.Type.Kind() == reflect.Pointer && f.Type.Elem().Kind() == reflect.Struct && !IsScalar(f.Type.Elem()) && !t.IsNil() && !s.IsNil():
			c := reflect.New(f.Type.Elem()) // what a clone points to is shared
			c.Elem().Set(t.Elem())
			KeepOperational(c.Elem(), s.Elem())
			t.Set(c)
		}
	}
}
