package object

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/berthdev/berth/cluster/object/schema"
)

// ElementsAt returns the elements of a block, and what it is for: "deployment.update". Of a path that
// ends with an attribute it returns that alone.
func ElementsAt(path string) (doc string, elements []schema.Element, err error) {
	words := strings.Split(path, ".")
	doc, body, err := topBlock(words[0])
	if err != nil {
		return "", nil, err
	}
	for i, w := range words[1:] {
		e := body.Find(w)
		if e == nil {
			names := make([]string, len(body.Elements))
			for i, e := range body.Elements {
				names[i] = e.Name
			}
			return "", nil, &Error{Code: CodeNotFound, Message: fmt.Sprintf("%s has no field %q", strings.Join(words[:i+1], "."), w),
				Hint: cmp.Or(DidYouMean(w, names), "It has "+strings.Join(names, ", ")+".")}
		}
		doc = e.Doc
		if e.Body != nil {
			body = e.Body
		} else if i == len(words)-2 {
			return doc, []schema.Element{*e}, nil
		} else {
			body = &schema.Body{}
		}
	}
	return doc, slices.Concat(body.Labels, body.Elements), nil
}

// topBlock describes an image or machine block, or the block of a kind.
func topBlock(name string) (doc string, body *schema.Body, err error) {
	if name == "image" || name == "machine" || name == "machines" {
		e := Language().Find(name)
		return e.Doc, e.Body, nil
	}
	kind, err := ParseKind(name)
	if err != nil {
		return "", nil, err
	}
	info, _ := Info(kind)
	if kind == KindResource { // its attributes are the variables of its type
		return info.Doc, Language().Find(string(kind)).Body, nil
	}
	return info.Doc, schema.BodyOf(info.SpecType()), nil
}
