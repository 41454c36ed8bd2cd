package object

import (
	"reflect"
	"slices"
)

// noCiphertext reports a ciphertext in an attribute that is not sensitive. Nothing would decrypt it there, and
// a program would take it for its password.
func (c *checker) noCiphertext(f *Field, v reflect.Value, at *step) {
	fail := func(here *step) {
		c.fault(here, "Encrypted value is not allowed here", "%s is not decrypted. Put the ciphertext into the data of a secret and refer to that: secret.NAME.data.KEY in env, or a volume { secret = … }.", here)
	}
	var keys []string
	switch v.Kind() {
	case reflect.String:
		if HasCiphertext(v.String()) {
			fail(at.to(f.Name))
		}
	case reflect.Slice:
		for i := 0; f.Type.Elem().Kind() == reflect.String && i < v.Len(); i++ {
			if HasCiphertext(v.Index(i).String()) {
				fail(at.to(f.Name))
			}
		}
	case reflect.Map:
		switch m := v.Interface().(type) {
		case map[string]string:
			keys = keysWithCiphertext(m)
		case map[string]Text:
			keys = keysWithCiphertext(m)
		case map[string]Binary:
			keys = keysWithCiphertext(m)
		case map[string]Value:
			keys = keysWithCiphertext(m)
		}
	}
	for _, k := range keys {
		fail(&step{up: at, name: f.Name, label: k, key: true})
	}
}

// keysWithCiphertext returns the keys whose values contain a ciphertext, sorted.
func keysWithCiphertext[V ~string](m map[string]V) (keys []string) {
	for k, v := range m {
		if HasCiphertext(string(v)) {
			keys = append(keys, k)
		}
	}
	slices.Sort(keys)
	return keys
}
