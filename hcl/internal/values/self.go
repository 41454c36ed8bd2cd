package values

import (
	"strconv"

	"github.com/zclconf/go-cty/cty"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/hcl/internal/mark"
)

// MarkSelf marks the texts of an object in which the node inserts values of self, and its arguments with
// secrets, so that references to them get placeholders, too.
func MarkSelf(v cty.Value, o object.Object) cty.Value {
	t := object.TemplateOf(o)
	if t == nil {
		return v
	}
	v = MarkSecretArguments(v, o)
	texts := map[string]bool{} // by container and text
	for _, list := range [][]object.Container{t.Init, t.Containers} {
		for i := range list {
			for _, text := range list[i].Placeholders {
				texts[list[i].Name+"."+text] = true
			}
		}
	}
	if len(texts) == 0 {
		return v
	}
	out, err := cty.Transform(v, func(at cty.Path, e cty.Value) (cty.Value, error) {
		if len(at) < 3 || e.Type() != cty.String || e.IsNull() || !e.IsKnown() {
			return e, nil
		}
		n := len(at)
		if !texts[nameOf(at[n-3])+"."+nameOf(at[n-2])+keyOf(at[n-1])] {
			return e, nil
		}
		plain, _ := e.Unmark()
		_, _ = object.Fill(plain.AsString(), func(p object.Placeholder) string {
			e = e.Mark(mark.Self{Placeholder: p})
			return ""
		}, func(string) (string, error) { return "", nil })
		return e, nil
	})
	if err != nil {
		return v // the function above returns no error
	}
	return out
}

// MarkSecretArguments marks the references to secrets in the commands of an object's containers.
func MarkSecretArguments(v cty.Value, o object.Object) cty.Value {
	t := object.TemplateOf(o)
	if t == nil {
		return v
	}
	secrets := map[string][]object.SecretKey{} // by container and argument
	for _, list := range [][]object.Container{t.Init, t.Containers} {
		for i := range list {
			for path, k := range list[i].SecretsInCommands() {
				at := list[i].Name + "." + path
				secrets[at] = append(secrets[at], k)
			}
		}
	}
	if len(secrets) == 0 {
		return v
	}
	out, err := cty.Transform(v, func(at cty.Path, e cty.Value) (cty.Value, error) {
		if len(at) < 3 || e.Type() != cty.String {
			return e, nil
		}
		n := len(at)
		path := nameOf(at[n-3]) + "." + nameOf(at[n-2]) + keyOf(at[n-1])
		if n >= 5 && nameOf(at[n-3]) == "exec" && nameOf(at[n-4]) != "container" && nameOf(at[n-4]) != "init" {
			path = nameOf(at[n-5]) + "." + nameOf(at[n-4]) + "." + path
		}
		for _, k := range secrets[path] {
			e = e.Mark(mark.Secret{SecretKey: k, Namespace: o.Head().Namespace})
		}
		return e, nil
	})
	if err != nil {
		return v // the function above returns no error
	}
	return out
}

func nameOf(s cty.PathStep) string {
	switch s := s.(type) {
	case cty.GetAttrStep:
		return s.Name
	case cty.IndexStep:
		if s.Key.Type() == cty.String {
			return s.Key.AsString()
		}
	}
	return ""
}

// keyOf returns the key of a map or list in the format of paths.
func keyOf(s cty.PathStep) string {
	if i, ok := s.(cty.IndexStep); ok && i.Key.Type() == cty.Number {
		return "[" + i.Key.AsBigFloat().Text('f', -1) + "]"
	}
	return "[" + strconv.Quote(nameOf(s)) + "]"
}
