package hcl

import (
	"errors"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"github.com/hashicorp/hcl/v2"
	"github.com/zclconf/go-cty/cty"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/hcl/internal/decode"
	"github.com/berthdev/berth/hcl/internal/diag"
	"github.com/berthdev/berth/hcl/internal/syntax"
	"github.com/berthdev/berth/hcl/internal/values"
)

// readTypes compiles the resource types that the directories declare or have instances of.
func (l *library) readTypes(o Options) hcl.Diagnostics {
	var diags hcl.Diagnostics
	l.types = map[string]*resourceType{}
	blocks := func(kind string, f func(*directory, *syntax.Block)) {
		for _, path := range keys(l.dirs) {
			for _, k := range l.dirs[path].blocks(kind) {
				f(l.dirs[path], k)
			}
		}
	}
	blocks(string(object.KindResourceType), func(d *directory, k *syntax.Block) {
		if len(k.Labels) != 1 || l.types[k.Labels[0]] != nil {
			return // it is reported elsewhere
		}
		t, problem := l.declaredType(d, k)
		diags = append(diags, problem...)
		l.types[k.Labels[0]] = t
	})
	blocks(string(object.KindResource), func(_ *directory, k *syntax.Block) {
		if len(k.Labels) != 2 {
			return
		}
		name, src := k.Labels[0], k.Body.Src
		if _, known := l.types[name]; known {
			return
		}
		var t FetchedType
		err := error(object.Errorf(object.CodeNotFound, object.Ref{}, "there is no type %q", name))
		if o.Types != nil {
			t, err = o.Types(name)
		}
		if err != nil {
			diags = append(diags, unknownType(src.Range(k.LabelsAt[0]), name, l.types, err))
			l.types[name] = nil
			return
		}
		shown := ""
		if rel, err := filepath.Rel(l.root, t.Dir); err == nil && t.Dir != "" {
			shown = filepath.ToSlash(filepath.Join(l.shown, rel))
		}
		l.types[name] = l.know(compile(t.ResourceType, shown))
		if broken := l.types[name].broken; broken.HasErrors() {
			diags = append(diags, broken...)
		}
	})
	maps.DeleteFunc(l.types, func(_ string, t *resourceType) bool { return t == nil })
	return diags
}

// unknownType returns the error for an instance of a type that cannot be read.
func unknownType(at hcl.Range, name string, declared map[string]*resourceType, err error) *hcl.Diagnostic {
	kind := name
	if i := strings.IndexByte(name, '_'); i > 0 { // as Terraform's providers name them: kubernetes_deployment
		if _, ok := object.Info(object.Kind(name[i+1:])); ok {
			kind = name[i+1:]
		}
	}
	if info, ok := object.Info(object.Kind(kind)); ok && info.Declared {
		return diag.At(at, "No such type", "%s is a kind of its own, and no resource_type. Write it as the block: %s \"NAME\" { … }.", kind, kind)
	}
	var own *object.Error
	known := slices.DeleteFunc(keys(declared), func(name string) bool { return declared[name] == nil })
	detail := diag.Capital(strings.TrimSuffix(err.Error(), ".")) + "."
	if errors.As(err, &own) && own.Hint != "" {
		detail = diag.Capital(strings.TrimSuffix(own.Message, ".")) + ". " + own.Hint
	} else if similar := object.DidYouMean(name, known); similar != "" {
		detail += " " + similar
	}
	d := diag.At(at, "No such type", "%s", detail)
	d.Extra = diag.About{Cause: err}
	return d
}

// know adds the files of a type to those that messages quote.
func (l *library) know(t *resourceType) *resourceType {
	maps.Copy(l.files, t.host.files)
	maps.Copy(l.labels, t.host.lib.labels)
	return t
}

// declaredType compiles the type that a resource_type block declares.
func (l *library) declaredType(from *directory, k *syntax.Block) (*resourceType, hcl.Diagnostics) {
	src, a := k.Body.Src, k.Body.Attr("source")
	if a == nil {
		return nil, nil // the decoder reports it
	}
	v, diags := a.Value(nil)
	if diags.HasErrors() || v.Type() != cty.String || v.IsNull() || !v.IsKnown() || v.IsMarked() {
		return nil, hcl.Diagnostics{diag.At(src.Range(a.ExprAt), "Invalid source", "The source of a resource type is a string without references, such as \"./webapp\": types are read before anything is evaluated.")}
	}
	path, _, problem := l.place(from, src, a, v.AsString())
	if problem != nil {
		return nil, hcl.Diagnostics{problem}
	}
	l.typeDirs = append(l.typeDirs, path)
	files, err := readType(path, l.overlay)
	if err != nil {
		return nil, hcl.Diagnostics{diag.At(src.Range(a.ExprAt), "Invalid source", "%s.", diag.Capital(err.Error()))}
	}
	t := &object.ResourceType{Meta: object.Meta{Kind: object.KindResourceType, Name: k.Labels[0]}, Spec: object.ResourceTypeSpec{Source: v.AsString(), Files: files.stored()}}
	if c := k.Body.Attr("controls"); c != nil {
		list, diags := c.Value(nil)
		if diags.HasErrors() || !listOfTexts(list, &t.Spec.Controls) {
			return nil, hcl.Diagnostics{diag.At(src.Range(c.ExprAt), "Invalid controls", "controls is a list of variables without references, such as [\"ready\"]: instances are checked by it.")}
		}
	}
	if c := k.Body.Attr("controller"); c != nil { // for messages
		if v, diags := c.Value(nil); !diags.HasErrors() {
			t.Spec.Controller = values.Text(v)
		}
	}
	shown := "resource_type." + t.Name
	if beside(t.Spec.Source) {
		shown = filepath.ToSlash(filepath.Join(from.shown, t.Spec.Source))
	}
	c := l.know(compile(t, shown))
	return c, c.broken
}

// listOfTexts sets to to the elements of a list of texts; false if it is none.
func listOfTexts(v cty.Value, to *[]string) bool {
	if v.IsNull() || !v.IsWhollyKnown() || v.ContainsMarked() || !v.CanIterateElements() || v.Type().IsMapType() || v.Type().IsObjectType() {
		return false
	}
	for it := v.ElementIterator(); it.Next(); {
		_, e := it.Element()
		if e.IsNull() || e.Type() != cty.String {
			return false
		}
		*to = append(*to, e.AsString())
	}
	return true
}

// completeType adds the files to a declared type, and reports the mistakes in its module.
func (r *run) completeType(d *declaration, t *object.ResourceType, work *decode.Decoder) {
	for _, a := range []*syntax.Attribute{d.each, d.count, d.blk.Body.Attr("name")} {
		if a != nil {
			work.Fail(d.src, a.NameAt, decode.PathTo(a.Name), "Name is set by the block label", "A resource type is named by its block, since configurations name it: resource %q \"NAME\" { … }.", d.name)
		}
	}
	c := r.lib.types[d.name]
	if c == nil || len(work.Bad) > 0 {
		return // it was reported
	}
	t.Spec.Files, c.declared = c.object.Spec.Files, t
	for _, x := range c.check() {
		if x.Severity == hcl.DiagError {
			work.Bad = append(work.Bad, "source")
		}
		work.Diags = append(work.Diags, x)
	}
	at, source := d.blk.Body.Attr("controls"), d.src
	for _, name := range t.Spec.Controls {
		if problem := c.uncontrollable(name); problem != "" {
			work.Fail(source, at.ExprAt, decode.PathTo("controls"), "Invalid controls", "%s", problem)
		}
	}
}

// uncontrollable returns why a controller cannot write a variable; "" if it can.
func (t *resourceType) uncontrollable(name string) string {
	v := t.variables[name]
	switch {
	case v == nil:
		return "The module has no variable \"" + name + "\"." + diag.Hint(name, keys(t.variables), "Declare it there: variable \""+name+"\" { … }.")
	case name == "name" || name == "namespace":
		return "The variable \"" + name + "\" is the instance's own " + name + ", which no controller sets."
	case v.def == cty.NilVal && !v.nullable:
		return "The variable \"" + name + "\" is null until the controller has written it. Give it a default, or remove nullable = false."
	}
	return ""
}
