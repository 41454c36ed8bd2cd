package composed

import (
	"encoding/json"
	"net/url"
	"strconv"
	"strings"
)

// Encoding is a way to escape a value, named after the function of the language that asks for it. The name of
// any other function records that it has edited the text, which the masters cannot repeat for the value.
type Encoding string

// The encodings that the masters apply.
const (
	URL  Encoding = "urlencode"
	JSON Encoding = "jsonencode" // within a string
	YAML Encoding = "yamlencode" // within a string in double quotes
)

var encoders = map[Encoding]struct {
	growth int // the most bytes that one byte becomes
	encode func(string) string
}{
	URL: {3, url.QueryEscape},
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
