package compose

import (
	"path/filepath"
	"slices"
	"strings"

	"github.com/berthdev/berth/cmd/internal/convert/internal/draft"
	"github.com/berthdev/berth/cmd/internal/convert/internal/input"
)

// isPrivateVariable reports whether a private file has a part in the value of a variable.
func (p *project) isPrivateVariable(name string) bool {
	return p.Privacy.Has(p.envNodes[name]) || p.tainted[p.envNodes[name]]
}

// isPrivate reports whether a private file has a part in the value of a node.
func (p *project) isPrivate(n *input.Node) bool {
	return p.Privacy.Has(n) || slices.ContainsFunc(p.templates[n].names(), p.isPrivateVariable)
}

// findPrivateWords collects the words that occur only in the values of private files.
func (p *project) findPrivateWords() {
	if !p.Privacy.Any() {
		return
	}
	p.privateWords = draft.Words{}
	public := []string{filepath.Base(p.Dir), "true false"}
	var visit func(n *input.Node)
	visit = func(n *input.Node) {
		if p.Privacy.Has(n) || p.tainted[n] {
			p.privateWords.Add(n.Peek(), n)
		} else {
			public = append(public, n.Peek())
		}
		if public = append(public, n.Key); !n.Is(input.Scalar) {
			for _, child := range slices.Concat(n.Entries(), n.Items()) {
				visit(child)
			}
		}
	}
	for _, f := range p.parsed {
		for _, doc := range f.Documents {
			visit(doc)
		}
	}
	for _, n := range p.envNodes {
		visit(n)
	}
	p.privateWords.Remove(strings.Join(public, " "))
}

// publicName returns the first name that reveals nothing of a private file.
func (p *project) publicName(names ...string) string {
	for _, name := range names {
		if p.privateWords.Find(name) == nil {
			return name
		}
	}
	return "unnamed"
}

// hide returns the translation of a node, with variables for its literal parts if it is in a private file.
func (c *converter) hide(n *input.Node, name string, t draft.Text) draft.Text {
	if !c.Privacy.Has(n) {
		return t
	}
	c.hidden[n] = true
	return c.Hide(name, t)
}

// hideComputed does the same for a value that was computed from the node and its variables.
func (c *converter) hideComputed(n *input.Node, t draft.Text) draft.Text {
	if !c.isPrivate(n) {
		return t
	}
	c.hidden[n] = true
	return c.Hide(strings.TrimPrefix(n.Path(), "services."), t)
}

// keywordKeys are the keys whose values are words of the Compose specification.
var keywordKeys = []string{"type", "mode", "protocol", "condition", "restart", "pull_policy"}

// hideRest hides the private values that have not become variables yet.
func (c *converter) hideRest() {
	if len(c.privateWords) == 0 {
		return
	}
	exposed := draft.Words{}
	expose := func(text string, at *input.Node) {
		for _, word := range draft.SplitWords(text) {
			if c.privateWords[word] != nil {
				exposed[word] = at
			}
		}
	}
	expose(c.name(), c.root)
	c.root.Walk(func(n *input.Node) {
		freeForm := slices.Contains(keyValueLists, n.Parent.Key)
		if freeForm && c.privateWords.Find(n.Key) != nil && !c.Privacy.Has(n) && !strings.HasPrefix(n.Key, traefikPrefix) {
			c.Withhold(n) // A variable is part of the key.
		}
		if !c.hidden[n] && (freeForm || !slices.Contains(keywordKeys, n.Key)) {
			expose(n.Peek(), n)
		}
	})
	c.HideWords(exposed)
}
