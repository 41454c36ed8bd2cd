package manual

import (
	"os"
	"strings"
)

// Block is a fenced code block.
type Block struct {
	Line     int // of its first fence
	Language string
	Options  map[string]string // the other words after the fence; one without "=" has the value ""
	Text     string
}

// Has reports whether the block has an option.
func (b Block) Has(option string) bool {
	_, ok := b.Options[option]
	return ok
}

// Read returns the code blocks of a Markdown file.
func Read(path string) ([]Block, error) {
	page, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	var blocks []Block
	var open *Block
	indent := ""
	for i, line := range strings.Split(string(page), "\n") {
		info, isFence := strings.CutPrefix(strings.TrimLeft(line, " "), "```")
		switch {
		case isFence && open == nil:
			open, indent = &Block{Line: i + 1, Options: map[string]string{}}, strings.TrimSuffix(line, "```"+info)
			for j, word := range strings.Fields(info) {
				if name, value, _ := strings.Cut(word, "="); j > 0 {
					open.Options[name] = value
				} else {
					open.Language = word
				}
			}
		case isFence:
			blocks, open = append(blocks, *open), nil
		case open != nil:
			open.Text += strings.TrimPrefix(line, indent) + "\n"
		}
	}
	return blocks, nil
}
