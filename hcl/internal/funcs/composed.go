package funcs

import (
	"net/url"
	"regexp"
	"slices"
	"strings"

	"github.com/zclconf/go-cty/cty"
	"github.com/zclconf/go-cty/cty/function"

	"github.com/berthdev/berth/cluster/composed"
	"github.com/berthdev/berth/hcl/internal/mark"
)

// callComposing calls a function, and records at the ciphertexts in its result what it would have done to their
// plain values. The masters repeat an encoding, and a secret refuses anything else; see package composed.
func callComposing(name string, fn function.Function, args []cty.Value) (cty.Value, error) {
	own := composed.Encoding(name)
	switch {
	case own == composed.URL && mark.ContainsCiphertext(args[0]):
		return editParts(args[0], func(p *composed.Part) {
			if addEncoding(own)(p); !p.Encrypted {
				p.Text = url.QueryEscape(p.Text)
			}
		}), nil
	case own == composed.JSON || own == composed.YAML:
		args = []cty.Value{editParts(args[0], func(*composed.Part) {})} // line breaks in ciphertexts must not be escaped
	}
	if own == composed.YAML && hasEncryptedLines(args[0]) {
		return cty.DynamicVal, errEncryptedLines
	}
	v, err := fn.Call(args)
	switch {
	case err != nil:
		return v, err
	case name == "file":
		return mark.EditCiphertexts(v, mark.TrimCiphertext), nil
	case own == composed.JSON || own == composed.YAML || editsCiphertext(name, args):
		return editParts(v, addEncoding(own)), nil
	case slices.Contains(decoders, name):
		return editParts(v, func(p *composed.Part) {
			if n := len(p.Encodings) - 1; n >= 0 && (p.Encodings[n] == composed.JSON || p.Encodings[n] == composed.YAML) {
				p.Encodings = p.Encodings[:n]
			}
		}), nil
	}
	return v, nil
}

// editingVerb matches the verbs of format that quote, pad or cut a string.
var editingVerb = regexp.MustCompile(`%[^a-zA-Z%]*q|%[-+# \d.]+(\[\d+])?[sv]`)

// editsCiphertext reports whether a call may leave a ciphertext intact where it would change the plain value.
func editsCiphertext(name string, args []cty.Value) bool {
	switch name {
	case "basename", "dirname", "regex", "regexall", "replace", "split", "substr", "trim", "trimprefix", "trimsuffix", "urldecode", "indent":
		if name == "replace" {
			args = args[:2] // the replacement is inserted as it is
		}
		return slices.ContainsFunc(args, mark.ContainsCiphertext)
	case "format", "formatlist":
		format, _ := args[0].Unmark()
		return slices.ContainsFunc(args, func(a cty.Value) bool {
			return mark.ContainsCiphertext(a) && (name == "format" && a.Type() != cty.String || format.IsKnown() && editingVerb.MatchString(format.AsString()))
		})
	}
	return false
}

// hasEncryptedLines reports whether a string of several lines has a ciphertext. YAML has no escapes in those.
func hasEncryptedLines(v cty.Value) (found bool) {
	mark.EditCiphertexts(v, func(text string) string {
		found = found || strings.Contains(text, "\n")
		return text
	})
	return found
}

func addEncoding(e composed.Encoding) func(*composed.Part) {
	return func(p *composed.Part) {
		if p.Encrypted {
			p.Encodings = append(p.Encodings, e)
		}
	}
}

// editParts edits the parts of the strings in a value that have ciphertexts.
func editParts(v cty.Value, edit func(*composed.Part)) cty.Value {
	return mark.EditCiphertexts(v, func(text string) string {
		parts := composed.Split(text)
		for i := range parts {
			edit(&parts[i])
		}
		return parts.String()
	})
}
