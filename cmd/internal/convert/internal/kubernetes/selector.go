package kubernetes

import (
	"slices"

	"github.com/berthdev/berth/cmd/internal/convert/internal/draft"
	"github.com/berthdev/berth/cmd/internal/convert/internal/input"
)

// podLabel is a label of pods in a namespace.
type podLabel struct{ namespace, key, value string }

// selected returns the workloads of a namespace whose pods have all labels of a selector.
func (c *converter) selected(namespace string, selector *input.Node) []*workload {
	var fewest []*workload
	for i, l := range selector.Entries() {
		if have := c.byLabel[podLabel{namespace, l.Key, l.Peek()}]; i == 0 || len(have) < len(fewest) {
			fewest = have
		}
	}
	return slices.DeleteFunc(slices.Clone(fewest), func(w *workload) bool {
		return slices.ContainsFunc(selector.Entries(), func(l *input.Node) bool {
			have := w.labels.Entry(l.Key)
			return have == nil || have.Peek() != l.Peek()
		})
	})
}

// matching returns the workloads of a namespace whose pods match a LabelSelector.
func (c *converter) matching(namespace string, selector *input.Node) []*workload {
	candidates := c.selected(namespace, selector.Get("matchLabels"))
	if len(selector.Get("matchLabels").Entries()) == 0 {
		candidates = slices.Clone(c.workloads)
	}
	return slices.DeleteFunc(candidates, func(w *workload) bool {
		return w.namespace != namespace || slices.ContainsFunc(selector.Get("matchExpressions").Items(), func(e *input.Node) bool { return !meets(w.labels, e) })
	})
}

// meets reports whether labels meet one of the matchExpressions of a selector.
func meets(labels, expression *input.Node) bool {
	label := labels.Entry(expression.Get("key").Peek())
	listed := label != nil && slices.Contains(expression.Get("values").Texts(), label.Peek())
	switch expression.Get("operator").Peek() {
	case "In":
		return listed
	case "NotIn":
		return !listed
	case "Exists":
		return label != nil
	case "DoesNotExist":
		return label == nil
	}
	return false
}

// selector returns the expression for a map of labels: a reference if it is the labels of one workload.
// The selected pods keep these labels, even those of tools.
func (c *converter) selector(namespace string, labels *input.Node) draft.Expr {
	literal, selected := stringMap(labels), c.selected(namespace, labels)
	if len(selected) == 1 && len(c.podLabels(selected[0])) == len(literal) && selected[0].kind != "Pod" {
		return selected[0].object.Ref("pod.labels")
	}
	return literal
}

// podLabels returns the labels of a workload's pods without those that only tools read.
func (c *converter) podLabels(w *workload) draft.Map {
	var out draft.Map
	for _, l := range w.labels.Entries() {
		if value := l.Text(); !toolLabel.MatchString(l.Key) || c.selectorKeys()[l.Key] {
			out = append(out, draft.Pair{Key: l.Key, Value: draft.Literal(value)})
		}
	}
	return out
}

// selectorKeys returns the labels that services, policies and affinities select by.
func (c *converter) selectorKeys() map[string]bool {
	if c.selecting != nil {
		return c.selecting
	}
	c.selecting = map[string]bool{}
	for _, m := range c.all {
		m.Get("spec").Walk(func(n *input.Node) {
			switch p := n.Parent; {
			case m.kind == "Service" && p.Key == "selector", p.Key == "matchLabels" && p.Parent.Key != "selector":
				c.selecting[n.Key] = true
			case n.Key == "key" && p.Parent != nil && p.Parent.Key == "matchExpressions":
				c.selecting[n.Peek()] = true
			}
		})
	}
	return c.selecting
}

// maxAlternatives bounds the label sets that one selector may stand for.
const maxAlternatives = 16

// alternatives returns the label sets of which a pod must have one to match a LabelSelector. ok is false,
// and the selector unread, if it excludes values or asks for the mere presence of a label.
func alternatives(selector *input.Node) (sets []draft.Map, ok bool) {
	count := 1
	for _, e := range selector.Get("matchExpressions").Items() {
		if count *= len(e.Get("values").Items()); e.Get("operator").Peek() != "In" || count == 0 || count > maxAlternatives {
			return nil, false
		}
	}
	sets = []draft.Map{stringMap(selector.Get("matchLabels"))}
	for _, e := range selector.Get("matchExpressions").Items() {
		e.Ignore("operator")
		var longer []draft.Map
		for _, set := range sets {
			for _, value := range e.Get("values").Texts() {
				longer = append(longer, slices.Clone(set).With(e.Get("key").Text(), draft.Literal(value)))
			}
		}
		sets = longer
	}
	return sets, true
}
