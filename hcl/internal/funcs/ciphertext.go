package funcs

import (
	"errors"
	"fmt"
	"slices"

	"github.com/zclconf/go-cty/cty"

	"github.com/berthdev/berth/hcl/internal/mark"
)

var errCiphertext = errors.New("an argument is encrypted, and only the masters can decrypt it; compute the final value first, and encrypt that")

var errEncryptedLines = fmt.Errorf("a string with several lines cannot have a ciphertext here, but jsonencode accepts it and also writes valid YAML: %w", errCiphertext)

// choosing are the functions that can leave an argument out of their result without computing anything from it.
var choosing = []string{"coalesce", "issensitive", "lookup", "type"}

// consumesCiphertext reports whether a function has computed its result from a ciphertext as if that were the
// value. A result that still has the ciphertext is checked where it is used.
func consumesCiphertext(name string, args []cty.Value, result cty.Value) bool {
	given := slices.ContainsFunc(args, func(a cty.Value) bool { return a.Type() == cty.String && mark.ContainsCiphertext(a) })
	if !given || slices.Contains(choosing, name) {
		return false
	}
	return result == cty.NilVal || name == "base64encode" || result.IsWhollyKnown() && !mark.ContainsCiphertext(result)
}
