package scheduler

import (
	"maps"
	"slices"
	"strings"

	"github.com/berthdev/berth/cluster/object"
)

// tally counts pods by node and, for the domains that have been requested, by domain value.
type tally struct {
	nodes map[int32]int32
	by    []domainTally
	// complete is whether the kernel has read all pods that it counts; see occupants.
	complete bool
}

type domainTally struct {
	d *domain
	n []int32 // by value
}

func newTally() *tally { return &tally{nodes: map[int32]int32{}} }

func (t *tally) add(n, delta int32) {
	if c := t.nodes[n] + delta; c == 0 {
		delete(t.nodes, n)
	} else {
		t.nodes[n] = c
	}
	for i := range t.by {
		t.by[i].n[t.by[i].d.of[n]] += delta
	}
}

// in returns the counts by value of a domain. They are kept up to date from the first call on.
func (t *tally) in(d *domain) []int32 {
	for i := range t.by {
		if t.by[i].d == d {
			return t.by[i].n
		}
	}
	n := make([]int32, len(d.values))
	for node, c := range t.nodes {
		n[d.of[node]] += c
	}
	t.by = append(t.by, domainTally{d, n})
	return n
}

// term is a selector that some pods avoid: "keep away from app=db in namespace shop, by node".
// matched counts the pods that it selects, holders the pods that must not be near those. Both are
// needed: a pod that avoids nothing must still keep away from one that avoids it.
//
// Alternatively it selects the pods of a set that write one of some directories.
type term struct {
	namespace string
	labels    map[string]string
	set       object.Ref
	dirs      []string // nil: it selects by labels
	zone      bool     // not to share a zone, otherwise a node
	matched   *tally
	holders   *tally
}

type termKey struct {
	namespace, labels string
	zone              bool
}

// avoidance is a term that a class avoids, and how much.
type avoidance struct {
	*term
	prefer int64 // 0: never; otherwise points lost for each pod
}

// text returns the term as it appears in reasons.
func (t *term) text() string {
	if t.dirs != nil {
		return "pods that write " + strings.Join(t.dirs, ", ")
	}
	s := labelText(t.labels)
	if t.zone {
		s += " in its zone"
	}
	return s
}

func labelText(labels map[string]string) string {
	var b strings.Builder
	for i, k := range slices.Sorted(maps.Keys(labels)) {
		if i > 0 {
			b.WriteByte(',')
		}
		b.WriteString(k + "=" + labels[k])
	}
	return b.String()
}

// pair is one label within a namespace. Terms are found by their first label, classes by each of
// theirs, so that neither has to go through all of the other.
type pair struct{ namespace, key, value string }

func (t *term) first() pair {
	if t.dirs != nil {
		return writersOf(t.set)
	}
	for _, k := range slices.Sorted(maps.Keys(t.labels)) {
		return pair{t.namespace, k, t.labels[k]}
	}
	return pair{namespace: t.namespace}
}

func (t *term) matches(c *class) bool {
	if t.dirs != nil {
		return t.set == c.key.set && object.SameDirectory(c.writes, t.dirs) != ""
	}
	return t.namespace == c.namespace && object.HasLabels(c.labels, t.labels)
}

// writersOf returns the key of the pods of a set that write directories. No label has an empty
// name.
func writersOf(set object.Ref) pair { return pair{namespace: set.Namespace, value: set.String()} }

// pairsOf returns the keys under which terms that match a class may be found.
func pairsOf(c *class) []pair {
	out := make([]pair, 1, len(c.labels)+2)
	out[0] = pair{namespace: c.namespace}
	if len(c.writes) > 0 {
		out = append(out, writersOf(c.key.set))
	}
	for k, v := range c.labels {
		out = append(out, pair{c.namespace, k, v})
	}
	return out
}

// term returns the term for an avoid of a namespace's pods.
func (k *kernel) term(namespace string, a *object.Avoid) *term {
	key := termKey{namespace, quoted(a.Labels), a.Over == "zone"}
	return k.countedTerm(key, &term{namespace: namespace, labels: a.Labels, zone: key.zone})
}

// countedTerm returns the term of a key. A new one counts the pods that are already bound.
func (k *kernel) countedTerm(key termKey, t *term) *term {
	if old := k.terms[key]; old != nil {
		return old
	}
	t.matched, t.holders = newTally(), newTally()
	k.terms[key] = t
	k.termsBy[t.first()] = append(k.termsBy[t.first()], t)
	for _, c := range k.classesBy[t.first()] {
		if !t.matches(c) {
			continue
		}
		c.avoidedBy = append(c.avoidedBy, t)
		if c.live == 0 {
			continue
		}
		for n := range c.set.nodes {
			for _, p := range k.nodes[n].pods {
				if p == c {
					t.matched.add(n, 1)
				}
			}
		}
	}
	return t
}
