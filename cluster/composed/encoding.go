package composed

import (
	"encoding/json"
	"net/url"
	"strconv"
	"strings"
	"unicode"
)

// Encoding is a way to escape or trim a value, which a function of the language asks for.
type Encoding string

// The encodings that the masters apply.
const (
	URL  Encoding = "urlencode"
	JSON Encoding = "jsonencode" // within a string
	YAML Encoding = "yamlencode" // within a string in double quotes

	TrimLeft  Encoding = "trimleft"
	TrimRight Encoding = "trimright"
	Chomp     Encoding = "chomp"

	// Verbatim changes nothing. It marks a ciphertext that a variable has separated from the layout of its file, so that
	// white space beside it belongs to the value.
	Verbatim Encoding = "verbatim"
)

var encoders = map[Encoding]struct {
	growth int // the most bytes that one byte becomes
	encode func(string) string
}{
	Verbatim:  {1, func(s string) string { return s }},
	TrimLeft:  {1, func(s string) string { return strings.TrimLeftFunc(s, unicode.IsSpace) }},
	TrimRight: {1, func(s string) string { return strings.TrimRightFunc(s, unicode.IsSpace) }},
	Chomp:     {1, func(s string) string { return strings.TrimRight(s, "\r\n") }},
	URL:       {3, url.QueryEscape},
	JSON: {6, func(s string) string {
		quoted, _ := json.Marshal(s) // every string can be encoded
		return string(quoted[1 : len(quoted)-1])
	}},
	YAML: {4, func(s string) string {
		quoted := strconv.Quote(s)
		s = quoted[1 : len(quoted)-1]
		if strings.Trim(s, " ") != s { // YAML drops the spaces beside a line break
			return strings.ReplaceAll(s, " ", `\x20`)
		}
		return s
	}},
}

func (e Encoding) supported() bool { return encoders[e].encode != nil }

func (e Encoding) escapes() bool { return e == URL || e == JSON || e == YAML }
