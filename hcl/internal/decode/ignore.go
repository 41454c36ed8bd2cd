package decode

import (
	"reflect"
	"slices"
	"strconv"
	"strings"

	"github.com/hashicorp/hcl/v2"
	"github.com/zclconf/go-cty/cty"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/hcl/internal/syntax"
)

// IgnoreChanges converts ignore_changes to field paths.
func (d *Decoder) IgnoreChanges(src *syntax.Source, a *syntax.Attribute, o object.Object, at *Path) []string {
	e, diags := a.Expression(src)
	if diags.HasErrors() {
		d.Report(diags, at)
		return nil
	}
	if hcl.ExprAsKeyword(e) == "all" {
		return []string{"all"}
	}
	list, diags := hcl.ExprList(e)
	if diags.HasErrors() {
		d.Fail(src, a.ExprAt, at, "Invalid ignore_changes", "ignore_changes must be a list of attributes, [replicas, pod.container[\"web\"].image], or the word all.")
		return nil
	}
	var out []string
	for _, item := range list {
		t, diags := hcl.AbsTraversalForExpr(item)
		if diags.HasErrors() {
			d.Fail(src, syntax.SpanOf(item.Range()), at, "Invalid ignore_changes", "Write the attribute as it is nested in the block, without quotes: pod.container[\"web\"].image.")
			continue
		}
		if text, ok := d.fieldPath(src, t, o, at); ok {
			out = append(out, text)
		}
	}
	slices.Sort(out)
	return slices.Compact(out)
}

// fieldPath converts a traversal to the path format of diffs and checks that its fields exist.
func (d *Decoder) fieldPath(src *syntax.Source, t hcl.Traversal, o object.Object, at *Path) (string, bool) {
	var out strings.Builder
	typ := reflect.TypeOf(o.SpecPtr()).Elem()
	for i, s := range t {
		var name string
		switch s := s.(type) {
		case hcl.TraverseRoot:
			name = s.Name
		case hcl.TraverseAttr:
			name = s.Name
		case hcl.TraverseIndex:
			if s.Key.Type() == cty.String {
				out.WriteString("[" + strconv.Quote(s.Key.AsString()) + "]")
			} else {
				n, _ := s.Key.AsBigFloat().Int64()
				out.WriteString("[" + strconv.FormatInt(n, 10) + "]")
			}
			continue
		default:
			d.Fail(src, syntax.SpanOf(t.SourceRange()), at, "Invalid ignore_changes", "Name single attributes.")
			return "", false
		}
		if i == 0 && (name == "labels" || name == "annotations") {
			typ = nil
		} else if typ != nil {
			p := structInfoOf(typ)
			f := p.byName[name]
			if f == nil && name == "name" {
				d.Fail(src, syntax.SpanOf(t.SourceRange()), at, "Invalid ignore_changes", "The name cannot be ignored: it says which object the block is. To keep it, write it down: name = …")
				return "", false
			}
			if f == nil {
				d.Fail(src, syntax.SpanOf(t.SourceRange()), at, "Unknown attribute", "There is no attribute %q to ignore.%s", name, p.suggest(name, false))
				return "", false
			}
			typ = f.elem // nil below an attribute
		} else {
			out.WriteString("[" + strconv.Quote(name) + "]") // data.key is data["key"]
			continue
		}
		if i > 0 {
			out.WriteByte('.')
		}
		out.WriteString(name)
	}
	return out.String(), true
}
