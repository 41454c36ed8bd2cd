package scheduler

import (
	"iter"
	"slices"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// occupants are the bound pods that the kernel has read from its snapshot.
//
// Most pods matter to the placement of another one only by their requests, whose sums the snapshot has for
// each node. The kernel therefore reads a pod only when it can distinguish a class from others: it is of the
// class's set, one of the two avoids the other, or they compete for a host port or for devices. It also reads
// every pod that changes afterwards, so what it has read for a class stays complete.
type occupants struct {
	from    *state.Snapshot // nil if the kernel has only the pods that are bound in it
	pods    map[podName]occupant
	classes map[*object.Pod]*class // the cache of classOn, for one snapshot
	ending  [][]boundPod           // the same for nodeAfterEnding

	// What has been read completely, besides the tallies that say so.
	avoiding map[pair]bool
	ports    map[int]bool
	devices  bool

	trials []trial // the calls of bind and unbind since the snapshot was read, oldest first
}

type podName struct{ namespace, name string }

type occupant struct {
	class *class
	node  int32
}

// trial is a pod that the kernel has added to a node (1) or removed from it (-1), whatever the snapshot says.
type trial struct {
	occupant
	delta int32
}

// emptyTemplate replaces the template of a bound pod if it does not exist: the cpu and memory in
// the pod's row still count.
var emptyTemplate = &object.PodTemplate{}

// occupy fills a new kernel with the pods of a snapshot.
func (k *kernel) occupy(v *state.Snapshot) {
	k.occupants = occupants{from: v, pods: map[podName]occupant{}, classes: map[*object.Pod]*class{}, avoiding: map[pair]bool{}, ports: map[int]bool{}}
	for name, tenancy := range v.Tenancies() {
		if n := k.nodeIndex(name); n >= 0 {
			k.nodes[n].setTenancy(*tenancy)
		}
	}
}

func (n *node) setTenancy(t state.Tenancy) {
	cpu, memory := estimate(0, 0)
	n.used = t.Usage
	n.counts = state.Usage{CPU: t.CPU + cpu*object.CPU(t.WithoutCPU), Memory: t.Memory + memory*object.Bytes(t.WithoutMemory)}
}

// follow takes back all trials and updates the kernel's pods to a later snapshot. It returns false if the
// snapshot does not know what has changed since, so that the kernel has to be created again.
func (k *kernel) follow(v *state.Snapshot) bool {
	o := &k.occupants
	changes, ok := v.RebindingsSince(o.from)
	if !ok {
		return false
	}
	k.takeBack(0)
	clear(o.classes)
	o.from, o.trials, o.ending = v, nil, nil
	for _, x := range changes {
		name := podName{x.Pod.Namespace, x.Pod.Name}
		if was, ok := o.pods[name]; ok {
			k.tally(was.class, was.node, -1)
			delete(o.pods, name)
		}
	}
	for _, x := range changes {
		if n := k.nodeIndex(x.Node); n >= 0 {
			k.nodes[n].setTenancy(v.TenancyOf(x.Node))
			k.logChange(n)
		}
		if p, ok := state.Find[*object.Pod](v, x.Pod); ok {
			k.readPod(p)
		}
	}
	return true
}

// takeBack undoes all but the first keep trials.
func (k *kernel) takeBack(keep int) {
	o := &k.occupants
	for _, t := range slices.Backward(o.trials[keep:]) {
		k.add(t.class, t.node, -t.delta)
	}
	o.trials = o.trials[:keep]
}

// readFor reads the pods that matter to a class by more than their requests.
func (k *kernel) readFor(c *class) {
	o := &k.occupants
	if o.from == nil || c.informed {
		return
	}
	c.informed = true
	k.readSet(c.key.set)
	for _, a := range c.avoids {
		k.readMatches(a.term)
	}
	k.readAvoiding(pair{namespace: c.namespace}, nil)
	for key, value := range c.labels {
		k.readAvoiding(pair{c.namespace, key, value}, map[string]string{key: value})
	}
	for _, p := range c.shape.ports {
		if !o.ports[p.port] {
			o.ports[p.port] = true
			k.readPods(o.from.PodsWithHostPort(p.port))
		}
	}
	if c.shape.devices != nil && !o.devices {
		o.devices = true
		k.readPods(o.from.PodsWithDevices())
	}
}

func (k *kernel) readSet(set object.Ref) {
	t, v := k.set(set), k.occupants.from
	if t.complete {
		return
	}
	t.complete = true
	if p, ok := state.Find[*object.Pod](v, set); ok {
		k.readPod(p)
	}
	k.readPods(v.PodsOf(set))
}

func (k *kernel) readMatches(t *term) {
	if t.matched.complete {
		return
	}
	t.matched.complete = true
	switch v := k.occupants.from; {
	case t.dirs != nil:
		k.readSet(t.set)
	case len(t.labels) == 0:
		k.readPods(state.All[*object.Pod](v, object.KindPod, state.InNamespace(t.namespace)))
	default:
		k.readPods(v.PodsWith(t.namespace, t.labels))
	}
}

func (k *kernel) readAvoiding(by pair, labels map[string]string) {
	if o := &k.occupants; !o.avoiding[by] {
		o.avoiding[by] = true
		k.readPods(o.from.PodsAvoiding(by.namespace, labels))
	}
}

func (k *kernel) readPods(pods iter.Seq[*object.Pod]) {
	for p := range pods {
		k.readPod(p)
	}
}

// readPod adds a pod to the tallies, unless it is there already or takes no room. Its requests are part of its
// node's tenancy.
func (k *kernel) readPod(p *object.Pod) {
	o, name := &k.occupants, podName{p.Namespace, p.Name}
	if _, known := o.pods[name]; known || p.Terminal() && !p.Returns() {
		return
	}
	n := k.nodeIndex(p.Spec.Node)
	if n < 0 {
		return
	}
	if isLost(k.nodes[n].obj) && p.Owner.Kind == object.KindReplicaSet && !p.Occupies() {
		return // it must not keep its replacement out of its zone
	}
	t := o.from.Template(p)
	if t == nil {
		t = emptyTemplate
	}
	c := k.findClass(p, t, nil, nil)
	o.pods[name] = occupant{c, n}
	k.tally(c, n, 1)
}
