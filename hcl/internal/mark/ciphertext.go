package mark

import (
	"strings"

	"github.com/zclconf/go-cty/cty"

	"github.com/berthdev/berth/cluster/composed"
	"github.com/berthdev/berth/cluster/object"
)

// ContainsCiphertext reports whether a string in a value has a ciphertext of berth secret encrypt. Ciphertexts
// need no mark, because their text identifies them.
func ContainsCiphertext(v cty.Value) bool {
	switch v, _ = v.Unmark(); {
	case !v.IsKnown() || v.IsNull():
	case v.Type() == cty.String:
		return object.HasCiphertext(v.AsString())
	case v.CanIterateElements():
		for it := v.ElementIterator(); it.Next(); {
			if _, e := it.Element(); ContainsCiphertext(e) {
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
		return e, nil
	})
	return out
}

// TrimCiphertext removes the white space around a text that is one ciphertext. The final newline of its file or
// heredoc would otherwise become a part of a longer string.
func TrimCiphertext(text string) string {
	if composed.Split(text).Whole() {
		return strings.TrimFunc(text, composed.IsSpace)
	}
	return text
}
