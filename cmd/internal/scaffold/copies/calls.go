package copies

import (
	"strconv"

	"github.com/hashicorp/hcl/v2/hclsyntax"
)

// Call is a module block that is being edited.
type Call struct {
	f     *file
	block *hclsyntax.Block
}

// EditCalls returns a file after edit has seen each of its module blocks. The result still has to be formatted.
func EditCalls(name string, text []byte, edit func(Call)) ([]byte, error) {
	f, err := parse(name, text)
	if err != nil {
		return nil, err
	}
	for _, block := range f.body.Blocks {
		if block.Type == "module" {
			edit(Call{f, block})
		}
	}
	return f.result(), nil
}

// Source returns the source of the module.
func (c Call) Source() string { return literalOf(c.block, "source") }

// SetSource replaces it.
func (c Call) SetSource(source string) { c.f.set(c.block, "source", strconv.Quote(source)) }

// Has reports whether the block sets an input.
func (c Call) Has(input string) bool { return c.f.expression(c.block, input) != "" }

// Add sets an input to an expression, unless the block sets it.
func (c Call) Add(input, expression string) {
	if !c.Has(input) {
		c.f.set(c.block, input, expression)
	}
}
