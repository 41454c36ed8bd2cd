package scheduler

import (
	"cmp"
	"fmt"
	"hash/crc32"
	"maps"
	"slices"
	"strings"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// point is the internal unit of scores: thousandths of a point.
const point = 1000

// The kernel finds the exact best node without evaluating every node.
//
//	class   pods that are placed alike: one set, one template, one request, one set of labels
//	shape   what classes have in common when only set and labels differ: requests,
//	        constraints, ports, spread. It owns the trees.
//	demand  the part of a shape that depends on node objects alone
//
// A shape keeps, for each part of its partition (usually: each zone), a
// tournament tree over the scores of the part's nodes. Each bind and unbind
// appends the node to one shared log; a shape re-scores only the nodes in the
// part of the log that it has not read. At any time the trees contain the scores for
// one class of the shape; for another class the nodes on which either has a
// count of its own are re-scored. The best node is the maximum over parts of
// root + part term, ties to the lowest node index.
//
// This is correct because score(n, class) reads only node n, what is bound to it
// and the class's counts on it; part terms are constant inside a part; numbers
// are integers. TestKernelEqualsNaive compares it with a plain loop.
type kernel struct {
	weights   weightsByNamespace
	announced announcedTaints
	nodes     []node // ordered by name
	occupants occupants
	// unoccupied has the records of images if the kernel has no occupants.
	unoccupied *state.Snapshot

	classes   map[classVariant]*class
	classesBy map[pair][]*class
	count     int // of classes
	sets      map[object.Ref]*tally
	shapes    map[string]*shape
	demands   map[string]*demand
	domains   map[string]*domain
	parts     map[string]*partition
	terms     map[termKey]*term
	termsBy   map[pair][]*term

	log   []int32 // nodes whose scores may have changed, oldest first
	base  int     // position of log[0]
	round uint64
	cells int // in trees and static tables, against maxCells
}

// maxCells bounds the memory of all trees and tables, at 8 bytes each.
const maxCells = 1 << 23

// node begins with the fields that score reads, in one cache line.
type node struct {
	used state.Usage
	has  state.Usage
	// counts is used, plus estimates for pods without requests.
	counts state.Usage
	// cpu and memory are shares per unit, in thousandths << 32, so that scoring does not divide;
	// memory in KiB.
	cpu, memory int64

	obj *object.Node

	// These have only the pods that the kernel has read or bound; see occupants.
	ports   []hostPort
	devices object.DeviceCounts // requested
	pods    []*class
}

type hostPort struct {
	protocol string
	port     int
}

type classKey struct {
	set    object.Ref // the owner, or the pod itself if it has none
	tmpl   *object.PodTemplate
	cpu    object.CPU
	memory object.Bytes
}

// classVariant has all that distinguishes classes, with a hash in place of the labels. Each member of a stateful
// set has a class of its own, because one of its labels is its index.
type classVariant struct {
	classKey
	namespace, within, writersKey string
	need                          object.Need
	labels                        uint32
}

// hashLabels returns a hash that does not depend on the order of the labels.
func hashLabels(labels map[string]string) (sum uint32) {
	for key, value := range labels {
		sum += crc32.ChecksumIEEE([]byte(key + "=" + value))
	}
	return sum
}

type class struct {
	key       classKey
	next      *class // of the same variant, with other labels
	namespace string
	within    string      // the key of its pods' limits: the nodes on which they may run
	need      object.Need // what its pods need besides their template
	template  string
	labels    map[string]string
	writes    []string // directories of its node that it does not share
	fallback  *class   // the class as which its pods are placed when they fit nowhere; may be nil
	shape     *shape
	chooser   object.Ref  // the workload that chooses its pods' nodes; zero: this scheduler does
	set       *tally      // pods of the same owner
	avoids    []avoidance // terms that it avoids
	avoidedBy []*term     // terms that match it
	live      int         // bound pods
	informed  bool        // see readFor
	queue     []*object.Pod
	served    int           // pods at the front of the queue that the round has dealt with
	nominated []*object.Pod // the waiting pods that hold room; they are not in queue
	priority  int           // of the queue; see state.Snapshot.Priority
}

type shape struct {
	*demand
	cpu        object.CPU   // requested
	memory     object.Bytes // requested
	ports      []hostPort
	devices    object.DeviceCounts // requested
	spreadNode int64               // thousandths lost for each pod of the set on the node
	spread     []domainWeight
	partition  *partition
	trees      forest // nil when not built
	treesFor   *class // the class whose counts are in the trees
	read       int    // position in the log
	round      uint64 // last use
	unfit      string // why it fits nowhere, as of position unfitAt in the log
	unfitAt    int
}

type domainWeight struct {
	d      *domain
	weight int64 // thousandths lost for each pod of the set in the domain
}

func newKernel(w weightsByNamespace, nodes []*object.Node) *kernel {
	k := &kernel{
		weights: w, nodes: make([]node, len(nodes)),
		classes: map[classVariant]*class{}, classesBy: map[pair][]*class{}, sets: map[object.Ref]*tally{},
		shapes: map[string]*shape{}, demands: map[string]*demand{}, domains: map[string]*domain{}, parts: map[string]*partition{},
		terms: map[termKey]*term{}, termsBy: map[pair][]*term{}, round: 1,
	}
	for i, n := range nodes {
		k.nodes[i].put(n)
	}
	return k
}

func (n *node) put(o *object.Node) {
	n.obj = o
	n.has = state.Usage{CPU: o.Status.CPU, Memory: o.Status.Memory, Pods: o.Status.Pods}
	n.cpu, n.memory = reciprocal(int64(o.Status.CPU)), reciprocal(int64(o.Status.Memory)>>10)
}

func reciprocal(capacity int64) int64 {
	if capacity <= 0 {
		return 0
	}
	return 1000 << 32 / capacity
}

// domain returns the partition of the nodes by an attribute.
func (k *kernel) domain(key string) *domain {
	if d := k.domains[key]; d != nil {
		return d
	}
	d := &domain{key: key, values: map[string]int32{"": 0}, of: make([]int32, len(k.nodes))}
	for i := range k.nodes {
		v, _ := k.nodes[i].obj.Attribute(key)
		x, ok := d.values[v]
		if !ok {
			x = int32(len(d.values))
			d.values[v] = x
		}
		d.of[i] = x
	}
	k.domains[key] = d
	return d
}

// class returns the class of a pod that may share directories, and creates it if necessary.
func (k *kernel) class(p *object.Pod, t *object.PodTemplate) *class { return k.classApart(p, t, nil) }

// classApart returns the class of a waiting pod that must not share a node with some writers.
func (k *kernel) classApart(p *object.Pod, t *object.PodTemplate, from *conflictingWriters) *class {
	return k.classLimited(p, t, from, nil)
}

// classLimited is classApart for a pod whose volumes or directories keep it off some nodes.
func (k *kernel) classLimited(p *object.Pod, t *object.PodTemplate, from *conflictingWriters, storage limits) *class {
	c := k.findClass(p, t, from, storage)
	k.readFor(c)
	return c
}

// findClass is classLimited for a class that is only counted, and for which no node is evaluated.
func (k *kernel) findClass(p *object.Pod, t *object.PodTemplate, from *conflictingWriters, storage limits) *class {
	set := p.Owner
	if set.IsZero() {
		set = p.Ref()
	}
	key := classKey{set, t, p.Spec.CPU, p.Spec.Memory}
	limit := p.Spec.Within
	if p.Spec.Node != "" || p.Home() != "" {
		limit = nil // the limit is about where to start and not where to stay; or no other node is possible
	}
	if p.Home() != "" {
		storage = nil // its fit was computed for that node alone
	}
	need := object.Needs(&p.Spec)
	within := limit.Key() + storage.key()
	labels := p.Labels
	if object.IsOneOff(p) {
		labels = nil // the pods of its workload must not avoid it
	}
	variant := classVariant{key, p.Namespace, within, from.key(), need, hashLabels(labels)}
	head := k.classes[variant]
	for c := head; c != nil; c = c.next {
		if maps.Equal(c.labels, labels) {
			return c
		}
	}
	c := &class{key: key, next: head, namespace: p.Namespace, within: within, need: need, template: p.Spec.Template, labels: labels, writes: t.WritesDirectories(), set: k.set(set)}
	if t.Scheduler != "" {
		c.chooser = t.SchedulerRef()
	}
	c.shape = k.shape(c, t, limit, storage)
	for i := range t.Avoid {
		a := &t.Avoid[i]
		c.avoids = append(c.avoids, avoidance{k.term(c.namespace, a), min(max(int64(a.Prefer), 0), maxPoints) * point})
	}
	if from != nil {
		for _, set := range from.sets {
			c.avoids = append(c.avoids, avoidance{term: k.writersTerm(set, from.dirs)})
		}
	}
	for _, by := range pairsOf(c) {
		for _, t := range k.termsBy[by] {
			if t.matches(c) {
				c.avoidedBy = append(c.avoidedBy, t)
			}
		}
		k.classesBy[by] = append(k.classesBy[by], c)
	}
	k.classes[variant] = c
	k.count++
	return c
}

// set returns the tally of the pods of an owner.
func (k *kernel) set(owner object.Ref) *tally {
	t := k.sets[owner]
	if t == nil {
		t = newTally()
		k.sets[owner] = t
	}
	return t
}

// shape returns the shared shape of a class.
func (k *kernel) shape(c *class, t *object.PodTemplate, limit *object.Within, storage limits) *shape {
	weights := k.weights.in(c.namespace)
	s := &shape{demand: k.demand(c.namespace, t, limit, storage, c.need, c.key.set.Kind, weights), cpu: c.key.cpu, memory: c.key.memory, devices: t.DeviceCounts()}
	for _, containers := range [][]object.Container{t.Init, t.Containers} {
		for i := range containers {
			for j := range containers[i].Ports {
				p := &containers[i].Ports[j]
				if n := t.HostPort(p); n != 0 {
					s.ports = append(s.ports, hostPort{cmp.Or(p.Protocol, "tcp"), n})
				}
			}
		}
	}
	// Every partition has the zone, since other pods may avoid zones.
	keys := []string{"zone"}
	if len(t.Spread) == 0 {
		s.spreadNode = weights.nodes
		s.spread = []domainWeight{{k.domain("zone"), weights.zones}}
	}
	for _, x := range t.Spread {
		w := min(max(int64(x.Weight), 0), maxPoints) * point
		if x.Over == "node" {
			s.spreadNode += w
			continue
		}
		s.spread = append(s.spread, domainWeight{k.domain(x.Over), w})
		if !slices.Contains(keys, x.Over) {
			keys = append(keys, x.Over)
		}
	}
	var key strings.Builder
	fmt.Fprintf(&key, "%p %d %d %v %v %d", s.demand, s.cpu, s.memory, s.ports, s.devices, s.spreadNode)
	for _, x := range s.spread {
		fmt.Fprintf(&key, " %q %d", x.d.key, x.weight)
	}
	if old := k.shapes[key.String()]; old != nil {
		return old
	}
	by := fmt.Sprintf("%q", keys)
	if s.partition = k.parts[by]; s.partition == nil {
		domains := make([]*domain, len(keys))
		for i, x := range keys {
			domains[i] = k.domain(x)
		}
		s.partition = newPartition(len(k.nodes), domains)
		k.parts[by] = s.partition
	}
	k.shapes[key.String()] = s
	return s
}

// bind adds a pod of the class to a node, until the kernel follows another snapshot.
func (k *kernel) bind(c *class, n int32) { k.try(c, n, 1) }

// unbind removes one pod of the class from a node likewise; false if there is none.
func (k *kernel) unbind(c *class, n int32) bool {
	there := slices.Contains(k.nodes[n].pods, c)
	if there {
		k.try(c, n, -1)
	}
	return there
}

func (k *kernel) try(c *class, n, delta int32) {
	k.add(c, n, delta)
	if o := &k.occupants; o.from != nil {
		o.trials = append(o.trials, trial{occupant{c, n}, delta})
	}
}

// add counts one pod more or less on a node.
func (k *kernel) add(c *class, n, delta int32) {
	k.nodes[n].addRequests(c, delta)
	k.tally(c, n, delta)
}

// addRequests adds the requests of one pod to those of the node, or subtracts them.
func (n *node) addRequests(c *class, delta int32) {
	n.used.CPU += c.key.cpu * object.CPU(delta)
	n.used.Memory += c.key.memory * object.Bytes(delta)
	n.used.Pods += int(delta)
	cpu, memory := estimate(c.key.cpu, c.key.memory)
	n.counts.CPU += cpu * object.CPU(delta)
	n.counts.Memory += memory * object.Bytes(delta)
}

// withoutOne removes one element from a list that has it.
func withoutOne[T comparable](list []T, x T) []T {
	i := slices.Index(list, x)
	return slices.Delete(list, i, i+1)
}

// addDevices adds the devices of one pod to those that are requested on the node, or subtracts them.
func (n *node) addDevices(counts object.DeviceCounts, sign int) {
	for key, count := range counts {
		if n.devices == nil {
			n.devices = object.DeviceCounts{}
		}
		n.devices[key] += sign * count
	}
}

// deviceShortage returns the first kind or class of which the node has too few free devices for a shape, and how
// many are free. The key is empty if there are enough.
func (n *node) deviceShortage(s *shape) (key string, free int) {
	if s.devices == nil {
		return "", 0
	}
	return n.obj.Status.Devices.Shortage(n.devices, s.devices)
}

// tally counts one pod more or less on a node, in all but its requests.
func (k *kernel) tally(c *class, n, delta int32) {
	x := &k.nodes[n]
	if delta > 0 {
		x.pods, x.ports = append(x.pods, c), append(x.ports, c.shape.ports...)
	} else {
		x.pods = withoutOne(x.pods, c)
		for _, p := range c.shape.ports {
			x.ports = withoutOne(x.ports, p)
		}
	}
	x.addDevices(c.shape.devices, int(delta))
	c.live += int(delta)
	c.set.add(n, delta)
	for _, t := range c.avoidedBy {
		t.matched.add(n, delta)
	}
	for _, w := range c.avoids {
		if w.prefer == 0 {
			w.holders.add(n, delta)
		}
	}
	k.logChange(n)
}

// logChange records that a node's scores may have changed.
func (k *kernel) logChange(n int32) {
	if len(k.log) > 4*len(k.nodes)+16 {
		k.base += len(k.log)
		k.log = k.log[:0]
	}
	k.log = append(k.log, n)
}

// best returns the node with the highest score and the lowest index, or -1.
func (k *kernel) best(c *class) (int32, int64) {
	s := c.shape
	k.updateTrees(c)
	node, high := int32(-1), int64(none)
	for i := range s.partition.parts {
		p := &s.partition.parts[i]
		root := s.trees[p.offset+1]
		if root == none {
			continue
		}
		common := k.partScore(c, p)
		if common == none || root+common < high {
			continue
		}
		n := s.trees.first(p)
		if root+common > high || n < node {
			node, high = n, root+common
		}
	}
	return node, high
}

// updateTrees updates the trees of the class's shape, for that class.
func (k *kernel) updateTrees(c *class) {
	s := c.shape
	k.ensureStaticScores(s)
	end := k.base + len(k.log)
	if s.trees == nil || s.read < k.base {
		k.rebuildTrees(c)
		return
	}
	work := end - s.read
	if s.treesFor != c {
		work += k.countedNodes(s.treesFor) + k.countedNodes(c)
	}
	if work > len(k.nodes)/4+8 {
		k.rebuildTrees(c)
		return
	}
	if s.treesFor != c {
		k.rescore(c, s.treesFor)
		k.rescore(c, c)
		s.treesFor = c
	}
	for _, n := range k.log[s.read-k.base:] {
		s.trees.set(s.partition, n, k.score(c, n))
	}
	s.read = end
}

// countedNodes returns an upper bound for the nodes whose score for the class differs from the
// score for a class without pods and avoided terms.
func (k *kernel) countedNodes(c *class) int {
	n := len(c.set.nodes)
	for _, w := range c.avoids {
		n += len(w.matched.nodes)
	}
	for _, t := range c.avoidedBy {
		n += len(t.holders.nodes)
	}
	return n
}

// rescore updates for class c the scores of the nodes on which class of has counts.
func (k *kernel) rescore(c, of *class) {
	s := c.shape
	update := func(nodes map[int32]int32) {
		for n := range nodes { // any order: each leaf is set to its own value
			s.trees.set(s.partition, n, k.score(c, n))
		}
	}
	update(of.set.nodes)
	for _, w := range of.avoids {
		if !w.zone {
			update(w.matched.nodes)
		}
	}
	for _, t := range of.avoidedBy {
		if !t.zone {
			update(t.holders.nodes)
		}
	}
}

// rebuildTrees computes all scores for a class.
func (k *kernel) rebuildTrees(c *class) {
	s := c.shape
	if s.trees == nil {
		k.freeCells(s.partition.cells, s)
		s.trees = s.partition.forest()
	}
	for i := range s.partition.parts {
		p := &s.partition.parts[i]
		leaves := s.trees[p.offset+p.size:]
		for j, n := range p.nodes {
			leaves[j] = k.score(c, n)
		}
	}
	s.trees.build(s.partition)
	s.treesFor, s.read = c, k.base+len(k.log)
}

// ensureStaticScores fills the demand's table of static scores on first use.
func (k *kernel) ensureStaticScores(s *shape) {
	s.round, s.demand.round = k.round, k.round
	if s.static != nil {
		return
	}
	k.freeCells(len(k.nodes), s)
	s.static = make([]int64, len(k.nodes))
	for i := range k.nodes {
		s.static[i] = s.staticScore(k.nodes[i].obj)
	}
}

// freeCells makes room for more cells by dropping those of idle shapes, or if that is not enough of
// all but one. They are computed again when they are needed.
func (k *kernel) freeCells(cells int, keep *shape) {
	for _, all := range []bool{false, true} {
		if k.cells+cells <= maxCells {
			break
		}
		for _, s := range k.shapes {
			if s != keep && s.trees != nil && (all || s.round < k.round) {
				k.cells -= len(s.trees)
				s.partition.spare = append(s.partition.spare, s.trees)
				s.trees = nil
			}
		}
		for _, d := range k.demands {
			if d != keep.demand && d.static != nil && (all || d.round < k.round) {
				k.cells -= len(d.static)
				d.static = nil
			}
		}
	}
	k.cells += cells
}

// replaceNode updates a node object. It returns false if the node is in another domain now, so that
// the kernel has to be created again.
func (k *kernel) replaceNode(n int32, o *object.Node) bool {
	for key, d := range k.domains {
		v, _ := o.Attribute(key)
		if x, ok := d.values[v]; !ok || x != d.of[n] {
			return false
		}
	}
	k.nodes[n].put(o)
	for _, d := range k.demands {
		if d.static != nil {
			d.static[n] = d.staticScore(o)
		}
	}
	k.logChange(n)
	return true
}
