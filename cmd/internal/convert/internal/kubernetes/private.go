package kubernetes

import (
	"slices"

	"github.com/berthdev/berth/cmd/internal/convert/internal/draft"
	"github.com/berthdev/berth/cmd/internal/convert/internal/input"
)

// hidePrivate keeps the objects of private files out of git. The data of config maps and secrets has become
// variables already, which leaves their metadata. The other kinds shape the whole result.
func (c *converter) hidePrivate() {
	if !c.privacy.Any() {
		return
	}
	words := draft.Words{}
	for _, m := range c.all {
		switch {
		case !c.privacy.Has(m.Node):
		case m.kind == "ConfigMap" || m.kind == "Secret":
			for _, n := range slices.Concat(m.Get("metadata", "labels").Entries(), m.Get("metadata", "annotations").Entries()) {
				if !toolAnnotation.MatchString(n.Key) {
					words.Add(n.Peek(), n)
				}
			}
		default:
			c.Withhold(m.Node)
		}
	}
	for _, m := range c.all {
		if words.Remove(m.namespace + " " + m.name); !c.privacy.Has(m.Node) {
			m.Walk(func(n *input.Node) { words.Remove(n.Peek()) })
		}
	}
	c.HideWords(words)
}
