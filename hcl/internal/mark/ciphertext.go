package mark

import (
	"bytes"
	"slices"
	"strings"

	"github.com/zclconf/go-cty/cty"

	"github.com/berthdev/berth/cluster/composed"
	"github.com/berthdev/berth/cluster/object"
)

// ContainsCiphertext reports whether a string or key in a value has a ciphertext of berth secret encrypt.
// Ciphertexts need no mark, because their text identifies them.
func ContainsCiphertext(v cty.Value) bool {
	switch v, _ = v.Unmark(); {
	case !v.IsKnown() || v.IsNull():
	case v.Type() == cty.String:
		return object.HasCiphertext(v.AsString())
	case v.CanIterateElements():
		for it := v.ElementIterator(); it.Next(); {
			if key, e := it.Element(); ContainsCiphertext(e) || hasKeys(v) && ContainsCiphertext(key) {
				return true
			}
		}
	}
	return false
}

// EditCiphertexts returns a value with the results of edit in place of the strings that have ciphertexts.
func EditCiphertexts(v cty.Value, edit func(string) string) cty.Value {
	if !ContainsCiphertext(v) {
		return v
	}
	out, _ := cty.Transform(v, func(_ cty.Path, e cty.Value) (cty.Value, error) { // the function returns no error
		if text, marks := e.Unmark(); text.Type() == cty.String && ContainsCiphertext(text) {
			return cty.StringVal(edit(text.AsString())).WithMarks(marks), nil
		}
		return editKeys(e, edit), nil
	})
	return out
}

// editKeys is EditCiphertexts for the keys of one map or object.
func editKeys(v cty.Value, edit func(string) string) cty.Value {
	if !hasKeys(v) || !ContainsCiphertext(v) {
		return v
	}
	v, marks := v.Unmark()
	elements := map[string]cty.Value{}
	for key, e := range v.AsValueMap() {
		if object.HasCiphertext(key) {
			key = edit(key)
		}
		elements[key] = e
	}
	if v.Type().IsMapType() {
		return cty.MapVal(elements).WithMarks(marks)
	}
	return cty.ObjectVal(elements).WithMarks(marks)
}

func hasKeys(v cty.Value) bool { return v.Type().IsMapType() || v.Type().IsObjectType() }

// TrimCiphertext removes the white space around a text that is one ciphertext. The final newline of its file or
// heredoc would otherwise become a part of a longer string.
func TrimCiphertext(text string) string {
	if composed.Split(text).Whole() {
		return strings.TrimFunc(text, composed.IsSpace)
	}
	return text
}

// BindCiphertext returns the text of a variable's value. If that is one ciphertext, it stands for the plain value from
// here on: expressions that add or trim white space mean that value, and no longer the ciphertext's own text.
func BindCiphertext(text string) string {
	parts := composed.Split(text)
	if !parts.Whole() || len(parts[0].Encodings) > 0 {
		return text
	}
	parts[0].Text = TrimCiphertext(text) // errors find its place in a file by its lines
	parts[0].Encodings = []composed.Encoding{composed.Verbatim}
	return parts.String()
}

// UnbindCiphertexts removes the marks of BindCiphertext, which masters before format 5 do not know, unless the text
// would lose white space without them.
func UnbindCiphertexts(text string) string {
	parts := composed.Split(text)
	for i := range parts {
		parts[i].Encodings = slices.DeleteFunc(parts[i].Encodings, func(e composed.Encoding) bool { return e == composed.Verbatim })
	}
	if unbound := parts.String(); len(composed.Split(unbound)) == len(parts) {
		return unbound
	}
	return text
}

// PlainLength returns the number of bytes of a ciphertext's value, which the age format does not hide.
func PlainLength(ciphertext string) int {
	const nonceAndTag = 16 + 16
	c, _ := object.ParseCiphertext(ciphertext) // the secret reports damage
	_, mac, _ := bytes.Cut(c.Payload, []byte("\n--- "))
	_, body, _ := bytes.Cut(mac, []byte("\n"))
	return max(1, len(body)-nonceAndTag-len(c.Scope.String()+"\n"))
}
