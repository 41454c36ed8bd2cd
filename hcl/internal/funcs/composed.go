package funcs

import (
	"net/url"
	"slices"

	"github.com/zclconf/go-cty/cty"
	"github.com/zclconf/go-cty/cty/function"

	"github.com/berthdev/berth/cluster/composed"
	"github.com/berthdev/berth/hcl/internal/mark"
)

// callComposing calls a function, and records at the ciphertexts in its result what it would have done to their
// plain values, so that the masters can repeat that; see package composed.
func callComposing(name string, fn function.Function, args []cty.Value) (cty.Value, error) {
	if !slices.ContainsFunc(args, mark.ContainsCiphertext) {
		v, err := fn.Call(args)
		if err == nil && name == "file" {
			v = mark.EditCiphertexts(v, mark.TrimCiphertext)
		}
		return v, err
	}
	unwrap := func(*composed.Part) {} // line breaks in ciphertexts must not be escaped
	switch name {
	case "urlencode":
		return editParts(args[0], func(p *composed.Part) {
			if addEncoding(composed.URL)(p); !p.Encrypted {
				p.Text = url.QueryEscape(p.Text)
			}
		}), nil
	case "yamlencode":
		return encodeYAML(fn, editParts(args[0], unwrap))
	case "jsonencode":
		args = []cty.Value{editParts(args[0], unwrap)}
	}
	v, err := fn.Call(args)
	switch {
	case err != nil && (name == "format" || name == "formatlist"): // the verb may need a number
		return v, errCiphertext
	case err != nil:
		return v, err
	case name == "jsonencode":
		return editParts(v, addEncoding(composed.JSON)), nil
	case name == "trimspace":
		return trimEdge(trimEdge(v, composed.TrimLeft), composed.TrimRight), nil
	case name == "chomp":
		return trimEdge(v, composed.Chomp), nil
	case slices.Contains(decoders, name):
		return editParts(v, func(p *composed.Part) {
			if n := len(p.Encodings) - 1; n >= 0 && (p.Encodings[n] == composed.JSON || p.Encodings[n] == composed.YAML) {
				p.Encodings = p.Encodings[:n]
			}
		}), nil
	}
	return v, nil
}

// trimEdge lets the masters trim the value of an encrypted variable that is at the affected edge of a string.
func trimEdge(v cty.Value, trim composed.Encoding) cty.Value {
	return mark.EditCiphertexts(v, func(text string) string {
		parts := composed.Split(text)
		edge := &parts[len(parts)-1]
		if trim == composed.TrimLeft {
			edge = &parts[0]
		}
		if slices.Contains(edge.Encodings, composed.Verbatim) {
			addEncoding(trim)(edge)
		}
		return parts.String()
	})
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
