package planview

import (
	"fmt"
	"slices"
	"strings"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/view/display"
)

// listed is a change in a list of them.
type listed struct {
	*object.PlannedChange
	brief bool       // one line has all of it
	like  object.Ref // the instance with the same change, which is printed with its fields
	first bool       // a blank line comes before it
}

// arrange returns changes with those of each instance of a resource type together: the instance, a line
// for each object that it makes or no longer makes, and those that change with their fields. Objects of
// other instances that change alike are a line each; alike has the changes before.
func arrange(changes []object.PlannedChange, alike map[string]object.Ref) []listed {
	out := make([]listed, 0, len(changes))
	parts := map[object.Ref][]*object.PlannedChange{}
	for i := range changes {
		if in := instanceOf(&changes[i]); !in.IsZero() {
			parts[in] = append(parts[in], &changes[i])
		}
	}
	own := map[object.Ref]*object.PlannedChange{}
	for i := range changes {
		if _, ok := parts[changes[i].Ref]; ok {
			own[changes[i].Ref] = &changes[i]
		}
	}
	for i := range changes {
		c := &changes[i]
		in := instanceOf(c)
		if in.IsZero() {
			in = c.Ref
		}
		group, waiting := parts[in]
		switch {
		case waiting:
			delete(parts, in)
		case in != c.Ref || own[in] != nil:
			continue // it was listed with its instance
		}
		if head := own[in]; head != nil {
			out = append(out, listed{PlannedChange: head, first: true})
		} else if !waiting {
			out = append(out, listed{PlannedChange: c, first: true})
		}
		var whole []listed
		lines := len(out)
		for _, x := range group {
			switch s := symbol(x); {
			case s == "+" && !grantsAccess(x.After.Object), s == "-":
				out = append(out, listed{PlannedChange: x, brief: true, first: own[in] == nil && len(out) == lines})
				continue
			case s == "~" && len(x.Fields) > 0 && x.Reason == "" && !x.Moved():
				what := fieldsOf(x)
				if like, ok := alike[what]; ok && like != in {
					out = append(out, listed{PlannedChange: x, brief: true, like: like, first: own[in] == nil && len(out) == lines})
					continue
				}
				alike[what] = in
			}
			whole = append(whole, listed{PlannedChange: x, first: true})
		}
		out = append(out, whole...)
	}
	return out
}

// instanceOf returns the instance of a resource type that makes the object of a change.
func instanceOf(c *object.PlannedChange) object.Ref {
	for _, side := range []object.Any{c.After, c.Before} {
		if !side.IsZero() {
			return side.Head().Instance
		}
	}
	return object.Ref{}
}

// fieldsOf returns a text that is the same for objects of one kind whose fields change alike.
func fieldsOf(c *object.PlannedChange) string {
	var b strings.Builder
	b.WriteString(instanceOf(c).Kind.Type() + " " + string(c.Ref.Kind))
	for _, f := range c.Fields {
		fmt.Fprintf(&b, "\n%s %s %v -> %v %v", f.Path, f.Op, f.Before, f.After, f.Sensitive)
		if f.Sensitive {
			b.WriteString(c.Ref.Name) // the values may differ
		}
	}
	return b.String()
}

// does returns what a change does with pods: "rolls 4 pods, 4 stay ready".
func (p *printer) does(c *object.PlannedChange) string {
	for _, f := range c.Fields {
		if f.Why == "" || f.Effect == "in_place" {
			continue
		}
		if i := slices.IndexFunc(p.lowest, func(a object.Availability) bool { return a.Workload == c.Ref }); i >= 0 {
			return fmt.Sprintf("%s, %d stay ready", f.Why, p.lowest[i].Ready)
		}
		return f.Why
	}
	return "changes in place"
}

// listed prints a change as arrange has it.
func (p *printer) listed(x *listed) {
	if x.first && !p.Fold {
		p.Line()
	}
	if !x.brief {
		p.change(x.PlannedChange)
		return
	}
	verb, style := p.will(x.PlannedChange)
	note := ""
	if !x.like.IsZero() {
		note = fmt.Sprintf(", as in %s: %s", x.like.Address(), p.does(x.PlannedChange))
	}
	p.Line(p.headingOf(x.PlannedChange), p.Paint(display.Bold, x.Address), " ", p.Paint(style, verb), note)
	p.namespaceLine(x.Ref)
}
