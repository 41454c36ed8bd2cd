package funcs

import (
	"bytes"
	"fmt"
	"io"
	"maps"
	slashes "path"
	"path/filepath"
	"slices"

	"github.com/bmatcuk/doublestar/v4"
	"github.com/zclconf/go-cty/cty"
	"github.com/zclconf/go-cty/cty/function"
)

// storedFiles are the files of a resource type, by their paths in it.
type storedFiles map[string][]byte

// open returns the content of a file.
func (f storedFiles) open(path string) (io.ReadCloser, error) {
	b, ok := f[slashes.Clean(path)]
	if !ok {
		return nil, fmt.Errorf("the resource type has no file %s; it can read only the files below its own directory", path)
	}
	return io.NopCloser(bytes.NewReader(b)), nil
}

func (f storedFiles) functions() map[string]function.Function {
	const (
		machine = "its result depends on the machine. Use a path below the type's directory"
		clock   = "its result would change with each evaluation. Pass the time in a variable"
	)
	refused := func(name, why string) function.Function {
		return function.New(&function.Spec{
			VarParam: &anything,
			Type: func([]cty.Value) (cty.Type, error) {
				return cty.DynamicPseudoType, fmt.Errorf("%s cannot be called in a resource type, which is evaluated by the masters: %s", name, why)
			},
		})
	}
	return map[string]function.Function{
		"abspath": refused("abspath", machine), "pathexpand": refused("pathexpand", machine),
		"timestamp": refused("timestamp", clock), "plantimestamp": refused("plantimestamp", clock),
		"fileexists": texts([]string{"path"}, cty.Bool, func(a []string) (cty.Value, error) {
			_, ok := f[slashes.Clean(a[0])]
			return cty.BoolVal(ok), nil
		}),
		"fileset": texts([]string{"path", "pattern"}, cty.Set(cty.String), func(a []string) (cty.Value, error) {
			if !doublestar.ValidatePattern(a[1]) {
				return cty.UnknownVal(cty.Set(cty.String)), function.NewArgErrorf(1, "%q is not a pattern such as \"**/*.yaml\": a bracket is not closed", a[1])
			}
			var names []cty.Value
			for _, name := range slices.Sorted(maps.Keys(f)) {
				if rel, err := filepath.Rel(slashes.Clean(a[0]), name); err == nil && filepath.IsLocal(rel) && doublestar.MatchUnvalidated(slashes.Clean(a[1]), filepath.ToSlash(rel)) {
					names = append(names, cty.StringVal(filepath.ToSlash(rel)))
				}
			}
			if len(names) == 0 {
				return cty.SetValEmpty(cty.String), nil
			}
			return cty.SetVal(names), nil
		}),
	}
}
