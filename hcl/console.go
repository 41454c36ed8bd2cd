package hcl

import (
	"path/filepath"
	"slices"
	"strings"

	"github.com/hashicorp/hcl/v2"
	"github.com/hashicorp/hcl/v2/hclsyntax"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/hcl/internal/diag"
	"github.com/berthdev/berth/hcl/internal/funcs"
	"github.com/berthdev/berth/hcl/internal/limit"
	"github.com/berthdev/berth/hcl/internal/mark"
	"github.com/berthdev/berth/hcl/internal/syntax"
)

// Console evaluates expressions with the values of a configuration, which is evaluated once, at the
// start. A configuration with mistakes is usable as far as its values are known.
type Console struct{ r *run }

// Answer is the value of an expression.
type Answer struct {
	Text      string // as written in a configuration; sensitive values are masked
	Value     any    // in the form for encoding/json; null for sensitive values
	Type      string
	Sensitive bool // the value or a part of it is sensitive
}

// consoleFile is the file name in the ranges of typed expressions.
const consoleFile = "<console>"

// NewConsole evaluates the configuration of a directory; without configuration files, only
// functions are available. The console is nil if the files cannot be parsed.
func NewConsole(dir string, o Options) (*Console, object.Diagnostics) {
	r := newRun(dir, o)
	r.unset, r.expected = map[string]bool{}, anyDirectory
	if sources, wrongs := sourcesOf(dir, dir, o.Overlay); len(sources) == 0 && len(wrongs) == 0 {
		r.bare()
	} else {
		r.load()
	}
	diags := r.sortedDiagnostics()
	if r.root == nil {
		return nil, diags
	}
	return &Console{r}, diags
}

// bare replaces load for a directory without files.
func (r *run) bare() {
	abs, err := filepath.Abs(r.dir)
	if err != nil {
		r.general("Cannot find the directory", "%v.", err)
		return
	}
	r.stack, r.namespace = filepath.Base(abs), object.DefaultNamespace
	r.paths = r.pathsFor(&directory{path: abs, rel: "."})
	r.root = &hcl.EvalContext{Functions: funcs.InDirectory(abs, r.opts.Now, nil)}
}

// Evaluate evaluates one expression.
func (c *Console) Evaluate(text string) (Answer, object.Diagnostics) {
	if strings.Contains(text, "\n") {
		text += "\n" // ends a heredoc
	}
	src := &syntax.Source{Name: consoleFile, Data: []byte(text)}
	refuse := func(diags hcl.Diagnostics) (Answer, object.Diagnostics) {
		out := fromHCL(diags, map[string][]byte{consoleFile: src.Data})
		out.Sort()
		return Answer{}, out
	}
	e, diags := hclsyntax.ParseExpression(src.Data, consoleFile, hcl.InitialPos)
	if !diags.HasErrors() {
		_, diags = limit.Prepare(e)
	}
	if diags.HasErrors() {
		return refuse(diags)
	}
	n := &node{address: "the expression", src: src}
	var mentions []mention
	for _, t := range e.Variables() {
		mentions = append(mentions, mention{traversal: t})
	}
	c.r.link(n, mentions, rules{})
	if n.diags.HasErrors() {
		return refuse(append(n.diags, syntax.UnknownFunctions(e, c.r.root)...))
	}
	if n.hasFailedReference(c.r) {
		return refuse(hcl.Diagnostics{diag.At(e.Range(), "No value", "%s", c.why(n))})
	}
	v, diags := limit.Evaluate(e, c.r.context(&n.scope))
	if diags.HasErrors() {
		return refuse(diags)
	}
	if s, ok := mark.ComputedSecret(v); ok {
		return refuse(hcl.Diagnostics{diag.At(e.Range(), "Computation with a secret", "The value of %s is not known here: it can be put into a string, and nothing can be computed from it.", s)})
	}
	if infinite(v) {
		return refuse(hcl.Diagnostics{diag.At(e.Range(), "Infinite number", "Something is divided by zero, or too large.")})
	}
	a := answer(v)
	if call, ok := e.(*hclsyntax.FunctionCallExpr); ok && call.Name == "type" {
		a.Text = v.AsString() // like Terraform, without quotes
	}
	return a, nil
}

// why returns the reason why an expression has no value.
func (c *Console) why(n *node) string {
	unset := map[string]bool{}
	seen := map[*node]bool{}
	var walk func(n *node)
	walk = func(n *node) {
		if seen[n] {
			return
		}
		seen[n] = true
		for _, name := range n.scope.vars {
			if c.r.unset[name] {
				unset[name] = true
			}
		}
		for _, e := range n.edges {
			walk(e.to)
		}
	}
	walk(n)
	names := keys(unset)
	switch len(names) {
	case 0:
		return "There is an error in what this refers to; it was reported when the console started."
	case 1:
		return "The variable \"" + names[0] + "\" has no value. Start the console with --var " + names[0] + "=…, or with a variable file."
	}
	return "The variables " + strings.Join(names, ", ") + " have no value. Start the console with --var NAME=… for each, or with a variable file."
}

// Names returns what an expression can begin with, sorted: functions with their opening
// parenthesis, and references with their known parts.
func (c *Console) Names() []string {
	r := c.r
	out := []string{"path.cwd", "path.module", "path.root", "berth.namespace", "berth.stack"}
	for name := range r.root.Functions {
		out = append(out, name+"(")
	}
	for name := range r.variables {
		out = append(out, "var."+name)
	}
	for name := range r.locals {
		out = append(out, "local."+name)
	}
	for name, b := range r.images {
		out = append(out, "image."+name)
		if !b.repeated() {
			out = append(out, "image."+name+".ref")
		}
	}
	for name, m := range r.calls {
		out = append(out, "module."+name)
		if m.dir != nil && !m.repeated() {
			for o := range m.dir.outputs {
				out = append(out, "module."+name+"."+o)
			}
		}
	}
	for _, d := range r.order {
		out = append(out, d.local())
		if !d.repeated() {
			for _, a := range attributesOf(d.info) {
				out = append(out, d.local()+"."+a)
			}
		}
	}
	slices.Sort(out)
	return out
}

// Continues reports whether an expression seems to continue in the next line, because a bracket or
// a heredoc is open. An empty line ends it anyway.
func Continues(text string) bool {
	if strings.TrimSpace(text[strings.LastIndexByte(text, '\n')+1:]) == "" {
		return false
	}
	tokens, _ := hclsyntax.LexExpression([]byte(text+"\n"), consoleFile, hcl.InitialPos)
	var open []hclsyntax.TokenType
	for _, t := range tokens {
		switch t.Type {
		case hclsyntax.TokenOBrace, hclsyntax.TokenOBrack, hclsyntax.TokenOParen, hclsyntax.TokenOHeredoc, hclsyntax.TokenOQuote,
			hclsyntax.TokenTemplateInterp, hclsyntax.TokenTemplateControl:
			open = append(open, t.Type)
		case hclsyntax.TokenCBrace, hclsyntax.TokenCBrack, hclsyntax.TokenCParen, hclsyntax.TokenCHeredoc, hclsyntax.TokenCQuote, hclsyntax.TokenTemplateSeqEnd:
			if len(open) > 0 {
				open = open[:len(open)-1]
			}
		}
	}
	// A quoted text must end in its line, so an open one is a mistake.
	return len(open) > 0 && !slices.Contains(open, hclsyntax.TokenOQuote)
}
