package scheduler

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// conflictingWriters are the pods that a waiting pod must not share a node with, since they write a
// directory that it writes, too: those of some sets.
type conflictingWriters struct {
	sets      []object.Ref
	dirs      []string
	otherSets *conflictingWriters // the same without the pod's own set, for when no other node is left
}

// key returns equal texts for equal values; "" for nil.
func (w *conflictingWriters) key() string {
	if w == nil {
		return ""
	}
	return fmt.Sprintf("%q %q", w.sets, w.dirs)
}

// findConflictingWriters returns the pods of its own deployment that a waiting pod must not share a
// node with; nil if there are none. If each pod had its directories to itself when the deployment
// was last stable, no pod of another version may join it, nor its own replacement. If there are
// more pods than that, those of one version share nodes when there are not enough.
func findConflictingWriters(v *state.Snapshot, p *object.Pod, t *object.PodTemplate) *conflictingWriters {
	dirs := t.WritesDirectories()
	if len(dirs) == 0 || p.Owner.Kind != object.KindReplicaSet {
		return nil
	}
	d, ok := state.Find[*object.Deployment](v, v.WorkloadOf(p))
	if !ok || d.Status.Alone == 0 {
		return nil
	}
	w := &conflictingWriters{sets: []object.Ref{p.Owner}, dirs: dirs}
	for o := range v.Owned(d.Ref()) {
		if r := o.Ref(); r.Kind == object.KindReplicaSet && r != p.Owner {
			w.sets = append(w.sets, r)
		}
	}
	if d.Replicas() > d.Status.Alone {
		w.otherSets = &conflictingWriters{sets: w.sets[1:], dirs: dirs}
	}
	return w
}

// writersTerm returns the term for the pods of a set that write one of the directories.
func (k *kernel) writersTerm(set object.Ref, dirs []string) *term {
	key := termKey{namespace: set.Namespace, labels: fmt.Sprintf("%s %q", set, dirs)}
	return k.countedTerm(key, &term{namespace: set.Namespace, set: set, dirs: dirs})
}

// nodeAfterWriters returns the node that a class fits best once the pods of other sets that write
// its directories have ended there; "" if there is none.
func (k *kernel) nodeAfterWriters(c *class) string {
	var wishes []avoidance
	nodes := map[int32]bool{}
	for _, w := range c.avoids {
		if w.dirs != nil && w.set != c.key.set {
			wishes = append(wishes, w)
			for n := range w.matched.nodes {
				nodes[n] = true
			}
		}
	}
	best, high := int32(-1), int64(none)
	for _, n := range slices.Sorted(maps.Keys(nodes)) {
		var gone []*class
		for _, x := range k.nodes[n].pods {
			if slices.ContainsFunc(wishes, func(w avoidance) bool { return w.matches(x) }) {
				gone = append(gone, x)
			}
		}
		for _, x := range gone {
			k.unbind(x, n)
		}
		if score := k.total(c, n); score > high {
			best, high = n, score
		}
		for _, x := range gone {
			k.bind(x, n)
		}
	}
	if best < 0 {
		return ""
	}
	return k.nodes[best].obj.Name
}

// rejectionText returns why a pod does not go where the pods of a term are.
func (t *term) rejectionText() string {
	if t.dirs != nil {
		return "directory " + strings.Join(t.dirs, ", ") + " taken by another pod of the deployment; shared = true on its volume lets them share it"
	}
	return "avoids " + t.text()
}
