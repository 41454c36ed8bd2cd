package syntax

import (
	"bytes"
	"regexp"
	"strings"
	"unicode"

	"github.com/hashicorp/hcl/v2"
	"github.com/hashicorp/hcl/v2/hclsyntax"
	"github.com/zclconf/go-cty/cty"

	"github.com/berthdev/berth/hcl/internal/diag"
)

var markerWithBlank = regexp.MustCompile(`<<-?[\pL_][\pL\d_-]*[ \t]+\r?$`)

// blankBehindMarker returns the error for a heredoc whose marker is followed by a space, if that
// causes the syntax errors: the parser then reports every line of the text.
func blankBehindMarker(src []byte, name string, diags hcl.Diagnostics) *hcl.Diagnostic {
	s := Source{Name: name, Data: src}
	for _, d := range diags {
		if d.Subject == nil {
			continue
		}
		line, offset := diag.Snippet(src, d.Subject.Start.Byte)
		if at := markerWithBlank.FindStringIndex(line); at != nil {
			start := d.Subject.Start.Byte - offset
			return diag.At(s.Range(Span{int32(start + at[0]), int32(start + at[1])}), "Space after a heredoc marker", "There is a space at the end of this line. Remove it: the text begins in the next line.")
		}
	}
	return nil
}

// openTemplate is an open quoted text or heredoc in dedent.
type openTemplate struct {
	flush   bool             // <<-
	least   int              // indentation that hclsyntax removes from each line; -1: no line yet
	newline bool             // the next part starts a line
	strip   bool             // the next text follows "~}"
	behind  []int            // offsets of texts that follow "~}" and end with their line
	last    *hclsyntax.Token // a text that was not counted yet, since a following "%{~" removes its spaces
}

// dedent removes the indentation of a <<- heredoc from the lines after a "~}" at the end of a line,
// which hclsyntax does not recognize as separate lines.
func dedent(b *hclsyntax.Body, src []byte, name string) {
	tokens, _ := hclsyntax.LexConfig(src, name, hcl.InitialPos) // it was parsed before
	cut := map[int]int{}
	var open []*openTemplate
	for _, t := range tokens {
		var top *openTemplate
		if len(open) > 0 {
			top = open[len(open)-1]
		}
		if top != nil && top.last != nil {
			text := string(top.last.Bytes)
			if (t.Type == hclsyntax.TokenTemplateInterp || t.Type == hclsyntax.TokenTemplateControl) && bytes.HasSuffix(t.Bytes, []byte("~")) {
				text = strings.TrimRightFunc(text, unicode.IsSpace)
			}
			top.text(text, top.last.Range.Start.Byte)
			top.last = nil
		}
		switch t.Type {
		case hclsyntax.TokenOHeredoc, hclsyntax.TokenOQuote:
			open = append(open, &openTemplate{flush: bytes.HasPrefix(t.Bytes, []byte("<<-")), least: -1, newline: true})
		case hclsyntax.TokenCHeredoc, hclsyntax.TokenCQuote:
			if top.flush && top.least > 0 {
				for _, at := range top.behind {
					cut[at] = top.least
				}
			}
			open = open[:len(open)-1]
		case hclsyntax.TokenTemplateInterp, hclsyntax.TokenTemplateControl:
			if top.newline {
				top.least, top.newline = 0, false
			}
		case hclsyntax.TokenTemplateSeqEnd:
			top.strip = bytes.HasPrefix(t.Bytes, []byte("~"))
		case hclsyntax.TokenStringLit, hclsyntax.TokenQuotedLit:
			top.last = &t
		}
	}
	_ = hclsyntax.VisitAll(b, func(n hclsyntax.Node) hcl.Diagnostics {
		if l, ok := n.(*hclsyntax.LiteralValueExpr); ok && cut[l.SrcRange.Start.Byte] > 0 && l.Val.Type() == cty.String {
			text := l.Val.AsString()
			for range cut[l.SrcRange.Start.Byte] {
				if text == "" || text[0] != ' ' && text[0] != '\t' {
					break
				}
				text = text[1:]
			}
			l.Val = cty.StringVal(text)
		}
		return nil
	})
}

// text counts the spaces at the beginning of a part.
func (o *openTemplate) text(s string, at int) {
	if o.strip {
		o.strip = false
		if s = strings.TrimLeftFunc(s, unicode.IsSpace); s == "" {
			o.behind = append(o.behind, at)
			return
		}
	}
	if o.newline {
		rest := strings.TrimLeftFunc(s, unicode.IsSpace)
		if n := len(s) - len(rest); (rest != "" || !strings.HasSuffix(s, "\n")) && (o.least < 0 || n < o.least) {
			o.least = n
		}
	}
	o.newline = strings.HasSuffix(s, "\n")
}
