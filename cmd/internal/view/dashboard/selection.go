package dashboard

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/view/display"
	"github.com/berthdev/berth/cmd/internal/view/phrase"
	"github.com/berthdev/berth/cmd/internal/view/problem"
)

// Selection chooses what the page shows; the zero value selects everything.
type Selection struct {
	Namespaces []string // any of them
	// Filter has parts of names, separated by blanks or commas; one match is enough. It applies to
	// the names of environments, stacks, namespaces, workloads, services, pods and nodes.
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

// matcher returns a function that reports whether an object of a stack is selected. more are other names for it.
func (x *cardSet) matcher(s Selection) func(r object.Ref, stack string, more ...string) bool {
	terms := s.terms()
	return func(r object.Ref, stack string, more ...string) bool {
		if len(s.Namespaces) > 0 && !slices.Contains(s.Namespaces, r.Namespace) {
			return false
		}
		return len(terms) == 0 || slices.ContainsFunc(append(more, r.Name, r.Namespace, stack, x.environmentOf(stack)), func(name string) bool {
			return slices.ContainsFunc(terms, func(t string) bool { return strings.Contains(strings.ToLower(name), t) })
		})
	}
}

// removeUnselected removes the cards outside of a selection, and returns how many failures were
// among them. Masters, and cards that belong to no object, stay.
func (x *cardSet) removeUnselected(s Selection) (failing int) {
	if len(s.Namespaces) == 0 && len(s.terms()) == 0 {
		return 0
	}
	within := x.matcher(s)
	busy := map[string]int{} // number of selected pods by node
	for top, pods := range x.Pods {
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
			return busy[o.Name] > 0 || within(o.Ref(), "")
		case *object.Revision:
			return slices.ContainsFunc(x.SequenceOf(o), func(r *object.Revision) bool {
				return slices.ContainsFunc(r.Spec.Changes, func(c object.RevisionChange) bool { return within(c.Ref, r.Spec.Stack) })
			})
		}
		return within(o.Ref(), o.Head().Stack)
	}
	for name, c := range x.cards {
		of, wrong := strings.CutPrefix(name, "problem/")
		of = problem.SubjectOf(of)
		var keep bool
		if stack, ok := strings.CutPrefix(name, "rollout/"); ok {
			keep = x.Newest[stack] == nil || shown(x.Newest[stack])
		} else if ref, err := object.ParseRef(of); err != nil || x.ByRef[ref] == nil {
			keep = !strings.HasPrefix(of, "master/") || !wrong // no object's card
		} else if ref.Kind == object.KindPod && !wrong {
			continue // handled above
		} else {
			keep = shown(x.ByRef[ref])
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
		if p, ok := c.(problem.Problem); ok && p.Health == healthFailing {
			failing++
		}
		delete(x.cards, name)
	}
	return failing
}
