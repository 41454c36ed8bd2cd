package syntax

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/hashicorp/hcl/v2"
	"github.com/hashicorp/hcl/v2/hclsyntax"
	"github.com/zclconf/go-cty/cty"

	"github.com/berthdev/berth/cluster/textfile"
	"github.com/berthdev/berth/hcl/internal/diag"
	"github.com/berthdev/berth/hcl/internal/limit"
)

// Text returns a configuration's text in UTF-8, or a single error for a file in another encoding:
// the parser would report nearly every byte.
func Text(src []byte, name string) ([]byte, hcl.Diagnostics) {
	if len(src) > limit.MaxSource {
		return nil, hcl.Diagnostics{{Severity: hcl.DiagError, Summary: "File too large", Detail: fmt.Sprintf("%s has %d bytes; the limit is 1 GiB.", name, len(src))}}
	}
	text, err := textfile.Decode(src)
	if err == nil {
		return text, nil
	}
	at := int32(0)
	if e := (*textfile.Error)(nil); errors.As(err, &e) {
		at = int32(e.Offset)
	}
	s := Source{Name: name, Data: src}
	return nil, hcl.Diagnostics{diag.At(s.Range(Span{at, at}), "Not valid UTF-8 text", "%s", err)}
}

// ParseNative parses the native syntax. Beyond hclsyntax it accepts files as they are commonly
// saved: with non-ASCII spaces from web pages, and with a heredoc at the end of a file without a
// newline. It removes carriage returns from the lines of heredocs, and the indentation of lines
// after "~}" in <<- heredocs.
func ParseNative(src []byte, name string) (*hclsyntax.Body, hcl.Diagnostics) {
	if bytes.Contains(src, []byte("<<")) && !bytes.HasSuffix(src, []byte("\n")) {
		src = append(slices.Clip(src), '\n')
	}
	f, diags := hclsyntax.ParseConfig(src, name, hcl.InitialPos)
	if diags.HasErrors() {
		if d := blankBehindMarker(src, name, diags); d != nil {
			return nil, hcl.Diagnostics{d}
		}
		if plain := asciiBlanks(src, name); plain != nil {
			return ParseNative(plain, name)
		}
		if d := typographic(src, name, diags); d != nil {
			return nil, hcl.Diagnostics{d}
		}
		diags = unescaped(src, name, diags, func(src []byte) hcl.Diagnostics {
			_, diags := hclsyntax.ParseConfig(src, name, hcl.InitialPos)
			return diags
		})
		diags = firstOfLines(src, name, diags)
	}
	if f == nil {
		return nil, diags
	}
	b, _ := f.Body.(*hclsyntax.Body) // a file in native syntax always has this type
	if b != nil && !diags.HasErrors() && bytes.Contains(src, []byte("<<-")) && (bytes.Contains(src, []byte("~}\n")) || bytes.Contains(src, []byte("~}\r\n"))) {
		dedent(b, src, name)
	}
	if b != nil && bytes.Contains(src, []byte("<<")) && bytes.Contains(src, []byte("\r\n")) {
		endLines(b, src)
	}
	return b, diags
}

// isWideBlank reports whether a token is a non-ASCII space in code.
func isWideBlank(t hclsyntax.Token) bool {
	const blanks = "\u00a0\u2002\u2003\u2009\u202f\u3000\ufeff"
	return t.Type == hclsyntax.TokenInvalid && strings.Contains(blanks, string(t.Bytes))
}

// asciiBlanks returns a text of the same length in which non-ASCII spaces in code are replaced by
// ASCII ones, or nil if there are none.
func asciiBlanks(src []byte, name string) []byte {
	var out []byte
	tokens, _ := hclsyntax.LexConfig(src, name, hcl.InitialPos)
	for _, t := range tokens {
		if isWideBlank(t) {
			if out == nil {
				out = bytes.Clone(src)
			}
			copy(out[t.Range.Start.Byte:], "   "[:len(t.Bytes)])
		}
	}
	return out
}

// typography has characters from word processors and web pages that are not valid in code, with
// messages about their replacement.
var typography = []struct{ characters, summary, detail string }{
	{"“”„‟″«»‘’‚'", "Invalid quotation mark", "Strings are written in straight double quotation marks, \"…\", and not in %c."},
	{"–—−‑", "Dash instead of a minus sign", "Write - for %c."},
	{"…", "Invalid character", "Write ... for %c."},
	{"\u200b\u200c\u200d\u200e\u200f\u2060\u00ad\u2028\u2029\u0085", "Invisible character", "There is a character here that cannot be seen, %U. Remove it, or type the line again."},
}

// typographic returns one error for all characters of a kind if the first mistake of a file is such
// a character; the parser reports each of them with its consequences.
func typographic(src []byte, name string, diags hcl.Diagnostics) *hcl.Diagnostic {
	first := len(src)
	for _, d := range diags {
		if d.Subject != nil {
			first = min(first, d.Subject.Start.Byte)
		}
	}
	var out *hcl.Diagnostic
	var characters string
	var lines []string
	tokens, _ := hclsyntax.LexConfig(src, name, hcl.InitialPos)
	for _, t := range tokens {
		if t.Type != hclsyntax.TokenInvalid && t.Type != hclsyntax.TokenApostrophe || t.Range.Start.Byte < first {
			continue
		}
		if out == nil {
			i := slices.IndexFunc(typography, func(kind struct{ characters, summary, detail string }) bool {
				return strings.Contains(kind.characters, string(t.Bytes))
			})
			if i < 0 || t.Range.Start.Byte > first {
				return nil
			}
			kind := typography[i]
			characters = kind.characters
			c, _ := utf8.DecodeRune(t.Bytes)
			out = diag.At(t.Range, kind.summary, kind.detail, c)
		}
		if line := fmt.Sprint(t.Range.Start.Line); strings.Contains(characters, string(t.Bytes)) && !slices.Contains(lines, line) {
			lines = append(lines, line)
		}
	}
	if len(lines) > 1 {
		out.Detail += " There are more in line " + strings.Join(lines[1:], ", ") + "."
	}
	return out
}

// endLines removes the carriage returns at the ends of lines from heredocs, so that a configuration
// means the same on all systems. Quoted texts can only contain them as \r.
func endLines(b *hclsyntax.Body, src []byte) {
	_ = hclsyntax.VisitAll(b, func(n hclsyntax.Node) hcl.Diagnostics {
		if l, ok := n.(*hclsyntax.LiteralValueExpr); ok && l.Val.Type() == cty.String && bytes.Contains(src[l.SrcRange.Start.Byte:l.SrcRange.End.Byte], []byte("\r\n")) {
			l.Val = cty.StringVal(strings.ReplaceAll(l.Val.AsString(), "\r\n", "\n"))
		}
		return nil
	})
}
