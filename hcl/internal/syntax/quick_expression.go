package syntax

import (
	"strings"

	"github.com/hashicorp/hcl/v2"
	"github.com/hashicorp/hcl/v2/hclsyntax"
	"github.com/zclconf/go-cty/cty"
)

// quickExpression parses the most common expressions that are not literals: references, ASCII strings with
// interpolations, and function calls and objects that consist of these. It returns the same tree as hclsyntax, whose
// tokens cost more than the evaluation does. It returns nil for all other expressions and for errors.
func quickExpression(text, file string, start hcl.Pos) hclsyntax.Expression {
	p := expressionParser{rest: text, file: file, at: start}
	if e := p.term(); p.rest == "" {
		return e
	}
	return nil
}

type expressionParser struct {
	rest, file string
	at         hcl.Pos // of rest
}

// take consumes ASCII characters of the current line.
func (p *expressionParser) take(n int) string {
	text := p.rest[:n]
	p.rest, p.at.Byte, p.at.Column = p.rest[n:], p.at.Byte+n, p.at.Column+n
	return text
}

// accept consumes a token if it comes next.
func (p *expressionParser) accept(token string) bool {
	found := strings.HasPrefix(p.rest, token)
	if found {
		p.take(len(token))
	}
	return found
}

func (p *expressionParser) since(start hcl.Pos) hcl.Range {
	return hcl.Range{Filename: p.file, Start: start, End: p.at}
}

func (p *expressionParser) spaces() { p.take(len(p.rest) - len(strings.TrimLeft(p.rest, " "))) }

// lines skips spaces and newlines.
func (p *expressionParser) lines() {
	for p.spaces(); p.accept("\n"); p.spaces() {
		p.at.Line, p.at.Column = p.at.Line+1, 1
	}
}

// name consumes an identifier, or returns "".
func (p *expressionParser) name() string {
	name, _ := (&quick{s: p.rest}).ident()
	return p.take(len(name))
}

func (p *expressionParser) term() hclsyntax.Expression {
	start := p.at
	switch {
	case p.accept(`"`):
		return p.template(start)
	case p.accept("{"):
		return p.object(start)
	}
	name := p.name()
	switch name {
	case "", "true", "false", "null", "for":
		return nil
	}
	nameRange := p.since(start)
	if p.accept("(") {
		return p.arguments(&hclsyntax.FunctionCallExpr{Name: name, NameRange: nameRange, OpenParenRange: p.since(nameRange.End)})
	}
	steps := hcl.Traversal{hcl.TraverseRoot{Name: name, SrcRange: nameRange}}
	for dot := p.at; p.accept("."); dot = p.at {
		if name = p.name(); name == "" {
			return nil
		}
		steps = append(steps, hcl.TraverseAttr{Name: name, SrcRange: p.since(dot)})
	}
	return &hclsyntax.ScopeTraversalExpr{Traversal: steps, SrcRange: p.since(start)}
}

func (p *expressionParser) arguments(call *hclsyntax.FunctionCallExpr) hclsyntax.Expression {
	for separated := true; ; separated = p.accept(",") {
		p.lines()
		if end := p.at; p.accept(")") {
			call.CloseParenRange = p.since(end)
			return call
		}
		argument := p.term()
		if !separated || argument == nil {
			return nil
		}
		call.Args = append(call.Args, argument)
	}
}

func (p *expressionParser) object(start hcl.Pos) hclsyntax.Expression {
	o := &hclsyntax.ObjectConsExpr{OpenRange: p.since(start)}
	for separated := true; ; separated = p.accept(",") || strings.HasPrefix(p.rest, "\n") {
		if p.lines(); p.accept("}") {
			o.SrcRange = p.since(start)
			return o
		}
		key := p.term()
		if p.spaces(); !separated || key == nil || !p.accept("=") {
			return nil
		}
		p.spaces()
		value := p.term()
		if value == nil {
			return nil
		}
		o.Items = append(o.Items, hclsyntax.ObjectConsItem{KeyExpr: &hclsyntax.ObjectConsKeyExpr{Wrapped: key}, ValueExpr: value})
	}
}

func (p *expressionParser) template(start hcl.Pos) hclsyntax.Expression {
	special := func(c rune) bool { return c < ' ' || c > '~' || c == '"' || c == '\\' || c == '$' || c == '%' }
	var parts []hclsyntax.Expression
	hasText := false
	for len(parts) == 0 || !p.accept(`"`) {
		from := p.at
		if n := strings.IndexFunc(p.rest, special); n > 0 {
			text := cty.StringVal(p.take(n))
			parts, hasText = append(parts, &hclsyntax.LiteralValueExpr{Val: text, SrcRange: p.since(from)}), true
			continue
		}
		if !p.accept("${") {
			return nil
		}
		inner := p.term()
		if inner == nil || !p.accept("}") {
			return nil
		}
		parts = append(parts, inner)
	}
	if len(parts) == 1 && !hasText {
		return &hclsyntax.TemplateWrapExpr{Wrapped: parts[0], SrcRange: p.since(start)}
	}
	return &hclsyntax.TemplateExpr{Parts: parts, SrcRange: p.since(start)}
}
