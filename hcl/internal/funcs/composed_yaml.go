package funcs

import (
	"fmt"
	"strings"

	"github.com/zclconf/go-cty/cty"
	"github.com/zclconf/go-cty/cty/function"

	"github.com/berthdev/berth/cluster/composed"
	"github.com/berthdev/berth/hcl/internal/mark"
)

var errEncryptedLines = fmt.Errorf("a string with several lines cannot have a ciphertext here, but jsonencode accepts it and also writes valid YAML: %w", errCiphertext)

// Stand-ins consist of characters of Unicode's private use area, which YAML does not escape.
const firstStandIn, lastStandIn = '\uE000', '\uF8FF'

// encodeYAML calls yamlencode, and folds long lines by the lengths of the plain values instead of the ciphertexts. The
// masters must not fold them, because the digest of the result would reveal where a value has spaces.
func encodeYAML(encode function.Function, v cty.Value) (cty.Value, error) {
	if hasEncryptedLines(v) {
		return cty.DynamicVal, errEncryptedLines
	}
	document, err := encode.Call([]cty.Value{v})
	if err != nil || !document.IsKnown() {
		return document, err
	}
	var replacements []string
	next := firstStandIn
	v = editParts(v, func(p *composed.Part) {
		for strings.ContainsRune(textOf(document), next) {
			next++
		}
		if p.Encrypted && next <= lastStandIn {
			standIn := strings.Repeat(string(next), mark.PlainLength(p.Text))
			replacements = append(replacements, standIn, composed.Value{*p}.String())
			*p = composed.Part{Text: standIn}
			next++
		}
	})
	if document, err = encode.Call([]cty.Value{v}); err != nil {
		return document, err
	}
	document = cty.StringVal(strings.NewReplacer(replacements...).Replace(textOf(document))).WithSameMarks(document)
	return editParts(document, addEncoding(composed.YAML)), nil
}

// hasEncryptedLines reports whether a string of several lines has a ciphertext. YAML has no escapes in those.
func hasEncryptedLines(v cty.Value) (found bool) {
	mark.EditCiphertexts(v, func(text string) string {
		found = found || strings.Contains(text, "\n")
		return text
	})
	return found
}
