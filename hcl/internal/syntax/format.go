package syntax

import (
	"bytes"
	"slices"

	"github.com/hashicorp/hcl/v2"
	"github.com/hashicorp/hcl/v2/hclsyntax"
	"github.com/hashicorp/hcl/v2/hclwrite"

	"github.com/berthdev/berth/cluster/textfile"
)

// Format returns a text in canonical form, in which only white space differs, or its syntax errors.
// The text has to be valid UTF-8.
func Format(text []byte, name string) ([]byte, hcl.Diagnostics) {
	plain, _ := textfile.Plain(text) // it is valid UTF-8
	body, valid := quickParse(&Source{Name: name, Data: plain})
	if !valid {
		if _, diags := ParseNative(text, name); diags.HasErrors() {
			return nil, diags
		}
		body = Body{}
	}
	var tokens hclwrite.Tokens
	start := int32(0)
	for i := range body.Blocks { // the lexer is slow for long texts, because it grows one list of large tokens
		end := body.Blocks[i].Head.Start
		tokens = appendTokens(tokens, plain[start:end])
		tokens, start = tokens[:len(tokens)-1], end // without the end of the file
	}
	f := hclwrite.NewEmptyFile()
	f.Body().AppendUnstructuredTokens(appendTokens(tokens, plain[start:]))
	out := bytes.NewBuffer(make([]byte, 0, len(plain)))
	_, _ = f.WriteTo(out) // it formats the tokens, and a buffer does not fail
	return out.Bytes(), nil
}

// appendTokens appends the tokens of a text for hclwrite, and hides two things from it. A heredoc
// with a multi-line expression becomes one literal, because hclwrite shifts everything after such an
// expression to the left. Minus signs that hclwrite would format as subtractions get the type of "!",
// after which it adds no space.
func appendTokens(out hclwrite.Tokens, text []byte) hclwrite.Tokens {
	tokens, _ := hclsyntax.LexConfig(text, "", hcl.InitialPos)
	if slices.ContainsFunc(tokens, isWideBlank) {
		return appendTokens(out, asciiBlanks(text, ""))
	}
	all := make([]hclwrite.Token, 0, len(tokens))
	var (
		end       int  // of the previous token
		depth     int  // of open heredocs
		first     int  // the index in all at which the text of the outermost heredoc begins
		start     int  // the offset of that text
		multiline bool // that heredoc has a multi-line expression
	)
	for i := range tokens {
		t := &tokens[i]
		next := hclwrite.Token{Type: t.Type, Bytes: t.Bytes, SpacesBefore: t.Range.Start.Byte - end}
		end = t.Range.End.Byte
		switch t.Type {
		case hclsyntax.TokenMinus:
			if beginsExpression(tokens[:i]) {
				next.Type = hclsyntax.TokenBang
			}
		case hclsyntax.TokenOHeredoc:
			if depth++; depth == 1 {
				first, start, multiline = len(all)+1, end, false
			}
		case hclsyntax.TokenNewline, hclsyntax.TokenComment:
			multiline = true
		case hclsyntax.TokenCHeredoc, hclsyntax.TokenEOF: // the lexer does not end a heredoc without a final newline
			if depth--; depth == 0 && multiline {
				all = append(all[:first], hclwrite.Token{Type: hclsyntax.TokenStringLit, Bytes: text[start:t.Range.Start.Byte]})
			}
		}
		all = append(all, next)
	}
	for i := range all {
		out = append(out, &all[i])
	}
	return out
}

// beginsExpression reports whether an expression begins after some tokens, in the cases that hclwrite
// does not recognize. It recognizes those after a bracket, comma or operator.
func beginsExpression(before hclsyntax.Tokens) bool {
	n := len(before)
	if n == 0 {
		return false
	}
	switch last := before[n-1]; last.Type {
	case hclsyntax.TokenTemplateInterp, hclsyntax.TokenTemplateControl, hclsyntax.TokenFatArrow:
		return true
	case hclsyntax.TokenIdent:
		return (string(last.Bytes) == "if" || string(last.Bytes) == "in") && before[max(n-2, 0)].Type != hclsyntax.TokenDot
	}
	return false
}
