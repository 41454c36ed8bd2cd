package hcl

import (
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/hcl/internal/decode"
	"github.com/berthdev/berth/hcl/internal/syntax"
)

// blockShapes has the shapes of nested blocks by their kinds.
type blockShapes = map[string]func(labels []string) syntax.Shape

// fixed returns a shape that does not depend on the labels of its block.
func fixed(labels int, blocks blockShapes) func([]string) syntax.Shape {
	return func([]string) syntax.Shape { return syntax.Shape{Labels: labels, Blocks: blocks} }
}

// fileShape returns the shape of a whole file.
func fileShape() syntax.Shape {
	leaf := fixed(0, nil)
	lifecycle := fixed(0, blockShapes{"precondition": leaf, "postcondition": leaf})
	top := blockShapes{
		"berth": leaf, "locals": leaf, "moved": leaf, "import": leaf,
		"module":   fixed(1, nil),
		"image":    fixed(1, nil),
		"machines": leaf,
		"machine":  fixed(1, nil),
		"output":   fixed(1, blockShapes{"precondition": leaf}),
		"check":    fixed(1, blockShapes{"assert": leaf}),
		"data":     fixed(2, blockShapes{"lifecycle": lifecycle}),
		"removed":  fixed(0, blockShapes{"lifecycle": leaf}),
		"variable": fixed(1, blockShapes{"validation": leaf}),
	}
	for _, k := range object.Kinds() {
		if k.Kind == object.KindResource {
			top[string(k.Kind)] = fixed(2, blockShapes{"lifecycle": leaf})
		} else if k.Declared {
			top[string(k.Kind)] = func([]string) syntax.Shape {
				s := decode.Shape(k.SpecType())
				s.Labels, s.Blocks["lifecycle"] = 1, lifecycle
				return s
			}
		}
	}
	return syntax.Shape{Blocks: top}
}
