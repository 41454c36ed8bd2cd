package goapi

import (
	"fmt"
	"go/types"
	"reflect"
	"slices"
	"strings"
)

// tagBreaks returns what the tags of exported fields no longer promise. apidiff ignores tags, but
// they define the names in JSON and HCL, the defaults and the permitted values.
func tagBreaks(released, now *types.Package) (out []string) {
	for _, name := range released.Scope().Names() {
		tags := fieldTags(now.Scope().Lookup(name))
		for field, was := range fieldTags(released.Scope().Lookup(name)) {
			is, ok := tags[field]
			if !ok {
				continue // apidiff reports it
			}
			for key, kept := range tagRules {
				if was.Get(key) != "" && !kept(was.Get(key), is.Get(key)) {
					out = append(out, fmt.Sprintf("%s.%s: tag %s changed from %q to %q", name, field, key, was.Get(key), is.Get(key)))
				}
			}
		}
	}
	return out
}

// tagRules report for each tag whether a new value keeps what the released one promised.
var tagRules = map[string]func(was, is string) bool{
	"json":    func(was, is string) bool { return strings.Split(was, ",")[0] == strings.Split(is, ",")[0] },
	"hcl":     func(was, is string) bool { return is == was || is == strings.Replace(was, ",required", "", 1) },
	"default": func(was, is string) bool { return is == was },
	"enum": func(was, is string) bool {
		return !slices.ContainsFunc(strings.Split(was, ","), func(v string) bool { return !slices.Contains(strings.Split(is, ","), v) })
	},
}

// fieldTags returns the tags of the exported fields of an exported struct type, including the
// promoted ones.
func fieldTags(o types.Object) map[string]reflect.StructTag {
	if _, isType := o.(*types.TypeName); !isType || !o.Exported() {
		return nil
	}
	tags := map[string]reflect.StructTag{}
	for level := []types.Type{o.Type()}; len(level) > 0; level = level[1:] {
		s, ok := level[0].Underlying().(*types.Struct)
		for i := 0; ok && i < s.NumFields(); i++ {
			f := s.Field(i)
			if _, shadowed := tags[f.Name()]; f.Exported() && !shadowed {
				tags[f.Name()] = reflect.StructTag(s.Tag(i))
			}
			if f.Embedded() {
				level = append(level, f.Type())
			}
		}
	}
	return tags
}
