package funcs

import (
	"errors"
	"regexp"
	"slices"
	"strings"

	"github.com/zclconf/go-cty/cty"

	"github.com/berthdev/berth/cluster/composed"
	"github.com/berthdev/berth/hcl/internal/mark"
)

var errCiphertext = errors.New("an argument is encrypted, and only the masters can decrypt it; compute the final value first, and encrypt that")

// refusesCiphertext reports whether a message comes from errCiphertext. HCL keeps only the text of an operator's error.
func refusesCiphertext(message string) bool { return strings.Contains(message, errCiphertext.Error()) }

// checkCiphertexts returns errCiphertext if the result of a call could depend on the plain value of a ciphertext.
func checkCiphertexts(name string, args []cty.Value) error {
	for i, a := range args {
		if mark.ContainsCiphertext(a) && !acceptsCiphertext(name, args, i) {
			return errCiphertext
		}
	}
	return nil
}

// acceptsCiphertext is the allow list of the arguments that may have ciphertexts. A new function accepts none.
func acceptsCiphertext(name string, args []cty.Value, i int) bool {
	switch name {
	case "coalesce", "compact": // an encrypted value is never empty
		return true
	case "coalescelist", "concat", "flatten", "join", "keys", "merge", "one", "reverse", "setproduct", "tolist", "tomap", "tostring", "values",
		"issensitive", "nonsensitive", "sensitive", "type":
		return true
	case "chomp", "jsonencode", "trimspace", "yamlencode": // see callComposing
		return true
	case "urlencode": // it would make a damaged ciphertext unrecognizable
		return !slices.ContainsFunc(composed.Split(textOf(args[0])), isDamaged)
	case "chunklist", "element", "matchkeys", "slice":
		return i == 0
	case "lookup":
		return i != 1
	case "zipmap", "templatefile":
		return i == 1
	case "length":
		return args[0].Type() != cty.String
	case "contains":
		return !slices.ContainsFunc(elementsOf(args[0]), func(e cty.Value) bool { return comparesPlainValue(e, args[1]) })
	case "replace":
		_, expands := patternIn(textOf(args[1]))
		return i == 2 && !expands
	case "format", "formatlist":
		inserted := []cty.Value{args[i]}
		if t := args[i].Type(); name == "formatlist" && (t.IsListType() || t.IsTupleType()) {
			inserted = elementsOf(args[i])
		}
		asJSON := slices.ContainsFunc(inserted, func(v cty.Value) bool { return v.Type() != cty.String && mark.ContainsCiphertext(v) })
		return i > 0 && !asJSON && !editingVerb.MatchString(textOf(args[0]))
	case "csvdecode":
		return isDocument(args[0])
	case "jsondecode":
		return isDocument(args[0], composed.JSON)
	case "yamldecode":
		return isDocument(args[0], composed.JSON, composed.YAML)
	case "templatestring":
		return i == 1 || isDocument(args[0])
	}
	return false
}

// editingVerb matches the verbs of format that quote, pad or cut a string.
var editingVerb = regexp.MustCompile(`%[^a-zA-Z%]*q|%[-+# \d.]+(\[\d+])?[sv]`)

func isDamaged(p composed.Part) bool {
	return !p.Encrypted && mark.ContainsCiphertext(cty.StringVal(p.Text))
}

// isDocument reports whether a text can be parsed without the plain values of its ciphertexts. Each one must have been
// written there as a value of the document, or have been inserted with one of the given escapes.
func isDocument(text cty.Value, escapes ...composed.Encoding) bool {
	parts := composed.Split(textOf(text))
	for _, p := range parts {
		if n := len(p.Encodings); n > 0 && p.Encodings[n-1] != composed.URL && !slices.Contains(escapes, p.Encodings[n-1]) {
			return false
		}
	}
	return len(parts) != 1 || !parts[0].Encrypted
}

// textOf returns the text of a known string, and "" for other values.
func textOf(v cty.Value) string {
	if v, _ = v.Unmark(); v.Type() == cty.String && v.IsKnown() && !v.IsNull() {
		return v.AsString()
	}
	return ""
}

// elementsOf returns the elements or attributes of a known collection, and nil for other values.
func elementsOf(v cty.Value) []cty.Value {
	if v, _ = v.Unmark(); v.IsKnown() && !v.IsNull() && v.CanIterateElements() {
		return v.AsValueSlice()
	}
	return nil
}
