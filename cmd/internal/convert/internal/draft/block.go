package draft

import (
	"slices"
	"strings"
)

// Block is a block of HCL. Its attributes are written before its nested blocks.
type Block struct {
	Type, Label string

	attributes Map
	blocks     []*Block
	comments   []comment
	optional   bool // it is left out while it is empty
}

// comment is a text above a block.
type comment struct {
	place, text string
	quoted      string // the parts that come from the input
}

func (c comment) write(out *strings.Builder, indent string) {
	writeComment(out, indent, c.place+" "+c.text)
}

// SetLabel gives a complete nested block a label with expressions, by making it a dynamic block.
func (b *Block) SetLabel(label Text) {
	content := &Block{Type: "content", attributes: b.attributes, blocks: b.blocks}
	*b = Block{Type: "dynamic", Label: b.Type, comments: b.comments, blocks: []*Block{content}}
	b.Set("for_each", List{label}).Set("labels", List{Code(b.Label + ".value")})
}

// Remove removes a nested block.
func (b *Block) Remove(nested *Block) {
	b.blocks = slices.DeleteFunc(b.blocks, func(c *Block) bool { return c == nested })
}

// Set gives an attribute a value. An empty string, list or map sets nothing.
func (b *Block) Set(name string, value Expr) *Block {
	switch v := value.(type) {
	case nil:
		return b
	case Text, Code:
		if v == Text("") || v == Code("") {
			return b
		}
	case List:
		if len(v) == 0 {
			return b
		}
	case Map:
		if len(v) == 0 {
			return b
		}
	}
	b.attributes = b.attributes.With(name, value)
	return b
}

// SetIf sets an attribute to true if a condition holds.
func (b *Block) SetIf(name string, condition bool) *Block {
	if condition {
		b.Set(name, True)
	}
	return b
}

// SetInt sets an attribute unless the number is Berth's default.
func (b *Block) SetInt(name string, n, defaultValue int) *Block {
	if n != defaultValue {
		b.Set(name, Int(n))
	}
	return b
}

// Add appends a nested block, and returns it. The label may be empty.
func (b *Block) Add(blockType, label string) *Block {
	c := &Block{Type: blockType, Label: label}
	b.blocks = append(b.blocks, c)
	return c
}

// Append appends nested blocks that were made earlier.
func (b *Block) Append(blocks ...*Block) { b.blocks = append(b.blocks, blocks...) }

// In returns the only nested block of a type. It is written only if it gets content.
func (b *Block) In(blockType string) *Block {
	if i := slices.IndexFunc(b.blocks, func(c *Block) bool { return c.Type == blockType }); i >= 0 {
		return b.blocks[i]
	}
	c := b.Add(blockType, "")
	c.optional = true
	return c
}

func (b *Block) omitted() bool {
	return b.optional && len(b.attributes) == 0 && len(b.comments) == 0 && !slices.ContainsFunc(b.blocks, func(c *Block) bool { return !c.omitted() })
}

// write appends the block with its comments, and reports whether that is a single line.
func (b *Block) write(out *strings.Builder, indent string) (short bool) {
	for _, c := range b.comments {
		c.write(out, indent)
	}
	out.WriteString(indent + b.Type)
	if b.Label != "" {
		out.WriteString(" " + string(Literal(b.Label).Code()))
	}
	blocks := slices.DeleteFunc(slices.Clone(b.blocks), (*Block).omitted)
	if line, ok := b.oneLine(len(blocks)); ok {
		out.WriteString(" " + line + "\n")
		return len(b.comments) == 0
	}
	out.WriteString(" {\n")
	b.attributes.write(out, indent+"  ")
	wasShort := false
	for i, c := range blocks {
		var text strings.Builder
		short := c.write(&text, indent+"  ")
		if i == 0 && len(b.attributes) > 0 || i > 0 && !(short && wasShort && c.Type == blocks[i-1].Type) {
			out.WriteByte('\n')
		}
		out.WriteString(text.String())
		wasShort = short
	}
	out.WriteString(indent + "}\n")
	return false
}

// oneLine returns the body of a block that is empty or has one short attribute.
func (b *Block) oneLine(blocks int) (string, bool) {
	switch {
	case blocks > 0 || len(b.attributes) > 1:
		return "", false
	case len(b.attributes) == 0:
		return "{}", true
	}
	a := b.attributes[0]
	value := a.Value.source("")
	return "{ " + a.Key + " = " + value + " }", len(value) <= longestInline && !strings.Contains(value, "\n")
}

// commentWidth is the column at which comments are wrapped.
const commentWidth = 120

func writeComment(out *strings.Builder, indent, text string) {
	line := indent + "#"
	for word := range strings.FieldsSeq(text) {
		if len(line) > len(indent)+1 && len(line)+1+len(word) > commentWidth {
			out.WriteString(line + "\n")
			line = indent + "#"
		}
		line += " " + word
	}
	out.WriteString(line + "\n")
}
