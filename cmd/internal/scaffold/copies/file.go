package copies

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/hashicorp/hcl/v2"
	"github.com/hashicorp/hcl/v2/hclsyntax"
)

// file collects changes to a text, which keeps its comments and the order of its lines.
type file struct {
	text    []byte
	body    *hclsyntax.Body
	changes []change
	opened  map[*hclsyntax.Block]bool // blocks of one line that have been given several
}

// change replaces the bytes from start to end.
type change struct {
	start, end int
	text       string
}

func parse(name string, text []byte) (*file, error) {
	parsed, diags := hclsyntax.ParseConfig(text, name, hcl.InitialPos)
	if diags.HasErrors() {
		return nil, diags
	}
	return &file{text: text, body: parsed.Body.(*hclsyntax.Body), opened: map[*hclsyntax.Block]bool{}}, nil
}

func (f *file) replace(r hcl.Range, text string) {
	f.changes = append(f.changes, change{r.Start.Byte, r.End.Byte, text})
}

func (f *file) insert(at hcl.Pos, text string) { f.replace(hcl.Range{Start: at, End: at}, text) }

// result leaves out a change that lies within another one.
func (f *file) result() (text []byte) {
	for block := range f.opened {
		f.insert(block.CloseBraceRange.Start, "\n")
	}
	slices.SortStableFunc(f.changes, func(a, b change) int { return cmp.Compare(a.start, b.start) })
	done := 0
	for _, c := range f.changes {
		if c.start >= done {
			text = append(text, f.text[done:c.start]...)
			text = append(text, c.text...)
			done = c.end
		}
	}
	return append(text, f.text[done:]...)
}

// expression returns the source of an attribute's value, or "".
func (f *file) expression(block *hclsyntax.Block, name string) string {
	if a := block.Body.Attributes[name]; a != nil {
		return string(a.Expr.Range().SliceBytes(f.text))
	}
	return ""
}

// wrap puts the value of an attribute into a format, if the block has it.
func (f *file) wrap(block *hclsyntax.Block, name, format string) {
	if value := f.expression(block, name); value != "" {
		f.set(block, name, fmt.Sprintf(format, value))
	}
}

func (f *file) set(block *hclsyntax.Block, name, value string) {
	if a := block.Body.Attributes[name]; a != nil {
		f.replace(a.Expr.Range(), value)
		return
	}
	f.appendTo(block, "\n"+name+" = "+value)
}

// enableIf leaves a repeated block alone, because it cannot also have enabled.
func (f *file) enableIf(block *hclsyntax.Block, condition string) {
	switch {
	case f.expression(block, "count")+f.expression(block, "for_each") != "":
	case f.expression(block, "enabled") != "":
		f.wrap(block, "enabled", condition+" && (%s)")
	default:
		f.set(block, "enabled", condition)
	}
}

// appendTo adds lines after the last attribute of a block. They begin with a line break.
func (f *file) appendTo(block *hclsyntax.Block, lines string) {
	at := block.OpenBraceRange.End
	for _, a := range block.Body.Attributes {
		if a.SrcRange.End.Byte > at.Byte {
			at = a.SrcRange.End
		}
	}
	if block.OpenBraceRange.End.Line != block.CloseBraceRange.Start.Line {
		at.Byte += max(0, slices.Index(f.text[at.Byte:], '\n')) // a comment may follow
	} else if !f.opened[block] {
		f.opened[block] = true
		f.insert(block.OpenBraceRange.End, "\n")
	}
	f.insert(at, lines)
}

// replaceLiterals replaces whole strings with expressions.
func (f *file) replaceLiterals(block *hclsyntax.Block, expressions map[string]string) {
	_ = hclsyntax.VisitAll(block, func(node hclsyntax.Node) hcl.Diagnostics {
		if expression, found := expressions[literal(node)]; found {
			f.replace(node.Range(), expression)
		}
		return nil
	})
}

// literal returns the value of a string without interpolations, or "".
func literal(node hclsyntax.Node) string {
	template, ok := node.(*hclsyntax.TemplateExpr)
	if !ok || !template.IsStringLiteral() {
		return ""
	}
	value, _ := template.Value(nil)
	return value.AsString()
}

func literalOf(block *hclsyntax.Block, name string) string {
	if a := block.Body.Attributes[name]; a != nil {
		return literal(a.Expr)
	}
	return ""
}

func addressOf(block *hclsyntax.Block) string {
	return strings.Join(append([]string{block.Type}, block.Labels...), ".")
}

// blocksAt returns the blocks at a path of types below a block.
func blocksAt(block *hclsyntax.Block, path ...string) (found []*hclsyntax.Block) {
	if len(path) == 0 {
		return []*hclsyntax.Block{block}
	}
	for _, inner := range block.Body.Blocks {
		if inner.Type == path[0] {
			found = append(found, blocksAt(inner, path[1:]...)...)
		}
	}
	return found
}
