package dashboard

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/view/display"
	"github.com/berthdev/berth/cmd/internal/view/phrase"
)

// Selection chooses what the page shows; the zero value selects everything.
type Selection struct {
	Namespaces []string // any of them
	// Filter has parts of names, separated by blanks or commas; one match is enough. It applies to
	// the names of stacks, namespaces, workloads, services, pods and nodes.
	Filter string
}

// terms returns the terms of the filter in lower case.
func (s Selection) terms() []string {
	return strings.FieldsFunc(strings.ToLower(s.Filter), func(r rune) bool { return r == ',' || r == ' ' })
}

// words returns the selection as text for a headline; "" for the whole cluster.
func (s Selection) words() string {
	var out []string
	switch n := len(s.Namespaces); {
	case n > 3:
		out = append(out, strconv.Itoa(n)+" namespaces")
	case n > 0:
		out = append(out, enumerate(s.Namespaces))
	}
	if t := s.terms(); len(t) > 0 {
		for i := range t {
			t[i] = "“" + display.OneLine(t[i]) + "”"
		}
		out = append(out, enumerate(t))
	}
	return strings.Join(out, ", ")
}

// enumerate returns a list as text: a, b and c.
func enumerate(list []string) string {
	if len(list) < 2 {
		return strings.Join(list, "")
	}
	return strings.Join(list[:len(list)-1], ", ") + " and " + list[len(list)-1]
}

// removeUnselected removes the cards outside of a selection, and returns how many failures were
// among them. Masters, and cards that belong to no object, stay.
func (x *cardSet) removeUnselected(s Selection) (failing int) {
	terms := s.terms()
	if len(s.Namespaces) == 0 && len(terms) == 0 {
		return 0
	}
	named := func(names ...string) bool {
		return len(terms) == 0 || slices.ContainsFunc(terms, func(t string) bool {
			return slices.ContainsFunc(names, func(n string) bool { return strings.Contains(strings.ToLower(n), t) })
		})
	}
	within := func(r object.Ref, stack string, more ...string) bool {
		return (len(s.Namespaces) == 0 || slices.Contains(s.Namespaces, r.Namespace)) && named(append(more, r.Name, r.Namespace, stack)...)
	}
	busy := map[string]int{} // number of selected pods by node
	for top, pods := range x.pods {
		for _, p := range pods {
			if within(p.Ref(), p.Stack, top.Name, p.Spec.Node) {
				busy[p.Spec.Node]++
			} else {
				delete(x.cards, p.Ref().String())
			}
		}
	}
	// shown reports whether another object is selected.
	shown := func(o object.Object) bool {
		switch o := o.(type) {
		case *object.Node:
			return busy[o.Name] > 0 || len(s.Namespaces) == 0 && named(o.Name)
		case *object.Revision:
			return slices.ContainsFunc(o.Spec.Changes, func(c object.RevisionChange) bool { return within(c.Ref, o.Spec.Stack) })
		}
		return within(o.Ref(), o.Head().Stack)
	}
	for name, c := range x.cards {
		of, wrong := strings.CutPrefix(name, "problem/")
		of, _, _ = strings.Cut(of, aspect)
		var keep bool
		if stack, ok := strings.CutPrefix(name, "rollout/"); ok {
			keep = x.newest[stack] == nil || shown(x.newest[stack])
		} else if ref, err := object.ParseRef(of); err != nil || x.objects[ref] == nil {
			keep = !strings.HasPrefix(of, "master/") || !wrong // no object's card
		} else if ref.Kind == object.KindPod && !wrong {
			continue // handled above
		} else {
			keep = shown(x.objects[ref])
		}
		switch c := c.(type) {
		case nodeCard:
			if n := busy[c.Name]; keep && c.Pods > n && c.Health == healthReady {
				c.Text = fmt.Sprintf("%d of %s", n, phrase.Plural(c.Pods, "pod"))
				x.cards[name] = c
			}
		case serviceCard:
			keep = keep || slices.ContainsFunc(c.Pods, func(p string) bool { return x.cards["pod/"+p] != nil })
		}
		if keep {
			continue
		}
		if p, ok := c.(problem); ok && p.Health == healthFailing {
			failing++
		}
		delete(x.cards, name)
	}
	return failing
}
