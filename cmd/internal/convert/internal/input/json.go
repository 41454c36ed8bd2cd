package input

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"strconv"
)

// asYAML returns a sequence of JSON values as YAML with the same lines, and any other text
// unchanged. JSON is nearly YAML, but it may be indented with tabs, has other escapes in strings, and
// needs no separator between documents.
func asYAML(text []byte) []byte {
	if t := bytes.TrimSpace(text); len(t) == 0 || t[0] != '{' && t[0] != '[' {
		return text
	}
	var out []byte
	for d, done := json.NewDecoder(bytes.NewReader(text)), 0; ; {
		var value json.RawMessage
		switch err := d.Decode(&value); {
		case errors.Is(err, io.EOF):
			return out
		case err != nil:
			return text
		}
		end := int(d.InputOffset())
		lines := bytes.Count(text[done:end-len(value)], []byte("\n"))
		if done > 0 {
			lines = max(lines, 1)
		}
		out = append(out, bytes.Repeat([]byte("\n"), lines)...)
		out, done = appendJSON(append(out, "--- "...), value), end
	}
}

// appendJSON appends valid JSON in a form that YAML reads in the same way.
func appendJSON(out, value []byte) []byte {
	for i := 0; i < len(value); i++ {
		switch value[i] {
		case '\t':
			out = append(out, ' ')
		case '"':
			start := i
			for i++; value[i] != '"'; i++ {
				if value[i] == '\\' {
					i++
				}
			}
			var s string
			_ = json.Unmarshal(value[start:i+1], &s) // the decoder has accepted it
			out = strconv.AppendQuoteToASCII(out, s)
		default:
			out = append(out, value[i])
		}
	}
	return out
}
