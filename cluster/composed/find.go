package composed

import (
	"regexp"
	"strings"
	"unicode"
	"unicode/utf8"
)

const encodingStart = "berth-encrypted:via:"

var form = regexp.MustCompile(`(?:` + encodingStart + `[a-z]+:)*berth-encrypted:v1:[0-9a-f]+:[a-z0-9*,-]+:[a-z0-9_.,-]+:age\.[\w-]+:[0-9a-f]{8}`)

// Match is a ciphertext in a text, where it may be wrapped and indented.
type Match struct {
	Start, End int    // in bytes
	Text       string // without white space, and with the prefixes of its encodings
}

// IsSpace reports whether a character is ignored in a ciphertext.
func IsSpace(r rune) bool { return unicode.IsSpace(r) || r == '\uFEFF' }

// Find returns the ciphertexts in a text. It does not verify their checksums.
func Find(text string) (found []Match) {
	compact := strings.Map(func(r rune) rune { // one byte for each character that counts
		if IsSpace(r) {
			return -1
		}
		return min(r, unicode.MaxASCII)
	}, text)
	offset, counted := 0, 0
	after := func(n int) int { // the offset after n such characters
		for counted < n {
			r, size := utf8.DecodeRuneInString(text[offset:])
			if offset += size; !IsSpace(r) {
				counted++
			}
		}
		return offset
	}
	if !strings.Contains(compact, "berth-encrypted:") {
		return nil
	}
	for _, m := range form.FindAllStringIndex(compact, -1) {
		found = append(found, Match{Start: after(m[0]+1) - 1, End: after(m[1]), Text: compact[m[0]:m[1]]})
	}
	return found
}
