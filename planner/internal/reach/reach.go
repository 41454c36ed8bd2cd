// Package reach finds which connections between pods and services a plan allows or denies that were
// not so before. It compares the network policies, labels and namespaces of both states, and runs no
// controller.
//
// Its tests are slow to build, because they compile the packages that import it again.
//
//tier:long
package reach

import (
	"cmp"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"

	"github.com/berthdev/berth/cluster/controller"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
	"github.com/berthdev/berth/planner/internal/overlay"
)

const (
	// reachLines is the largest number of changes of reachability that a plan lists.
	reachLines = 50
	// reachPairs limits the work: the number of pairs of classes of callers and services that are
	// evaluated. A thousand applications with a policy each stay below it.
	reachPairs = 1_500_000
)

// outsideAddress stands for the Internet: an address outside of every cluster, with the port of
// https.
var outsideAddress = netip.MustParsePrefix("93.184.216.34/32")

const outsidePort = 443

// Add adds to the forecast what a plan's policies, labels, namespaces and services make
// reachable or unreachable. Plans that change none of these cost nothing.
//
// Callers that no selector distinguishes are evaluated once. If labels, namespaces and policies of
// both ends stay the same, nothing can have changed.
func Add(v *state.Snapshot, p *object.Plan, f *object.Forecast) {
	after := overlay.Of(v, p)
	if !affectsReachability(after, p) {
		return
	}
	newReach(after, p).compare(f)
}

// newReach returns the workloads, policies and services before and after a plan.
func newReach(after overlay.State, p *object.Plan) *reach {
	r := &reach{keys: map[string]bool{}, former: map[object.Ref]object.Ref{}}
	r.was, r.is = newReachWorld(overlay.State{Base: after.Base}), newReachWorld(after)
	for _, w := range []*reachWorld{r.was, r.is} {
		for _, policy := range w.set.Policies {
			for k := range policy.Spec.Selector {
				r.keys[k] = true
			}
			for q := range policy.Spec.Peers() {
				for k := range q.Selector {
					r.keys[k] = true
				}
			}
		}
	}
	var deleted []object.Object // their clients may use them until the last wave
	for i := range p.Changes {
		c := &p.Changes[i]
		if c.Moved() {
			r.former[c.Ref] = c.From
		}
		if c.Ref.Kind == object.KindService && c.After.IsZero() {
			deleted = append(deleted, c.Before.Object)
		}
	}
	r.was.fill(r.keys, nil)
	r.is.fill(r.keys, deleted)
	return r
}

// affectsReachability reports whether a plan can change which pods reach which: a cheap test by the
// kinds of its changes.
func affectsReachability(after overlay.State, p *object.Plan) bool {
	some := false
	for i := range p.Changes {
		c := &p.Changes[i]
		switch c.Ref.Kind {
		case object.KindNetworkPolicy:
			return true
		case object.KindNamespace:
			if !sameNamespace(asNamespace(c.Before.Object), asNamespace(c.After.Object)) {
				return true
			}
		case object.KindService, object.KindIngress:
			some = some || len(c.Fields) > 0 || c.Before.Object == nil || c.After.Object == nil
		default:
			some = some || c.Ref.Kind.HasPods() && !sameParty(c.Before.Object, c.After.Object)
		}
	}
	isolates := func(ns *object.Namespace) bool { return len(ns.Spec.Isolate) > 0 }
	return some && (after.Base.Count(object.KindNetworkPolicy) > 0 || slices.ContainsFunc(overlay.List[*object.Namespace](after, object.KindNamespace), isolates))
}

func asNamespace(o object.Object) *object.Namespace {
	ns, _ := o.(*object.Namespace)
	return cmp.Or(ns, noNamespace)
}

var noNamespace = new(object.Namespace)

func sameNamespace(a, b *object.Namespace) bool {
	return a == b || maps.Equal(a.Labels, b.Labels) && slices.Equal(a.Spec.Isolate, b.Spec.Isolate)
}

// sameParty reports whether policies and services treat a workload the same before and after a
// change.
func sameParty(a, b object.Object) bool {
	return a != nil && b != nil && maps.Equal(controller.PodLabels(a), controller.PodLabels(b)) && slices.Equal(object.TemplateOf(a).PortsOf(), object.TemplateOf(b).PortsOf())
}

// reachClass is a set of workloads that policies cannot distinguish.
type reachClass struct {
	name    string // equal before and after for equal labels and ports
	party   object.Party
	space   *object.Namespace
	in, out []*object.NetworkPolicy // that apply to it
}

func (c *reachClass) same(o *reachClass) bool {
	return c == o || c != nil && o != nil && c.name == o.name && sameNamespace(c.space, o.space) && slices.Equal(c.in, o.in) && slices.Equal(c.out, o.out)
}

// reachWorld has the workloads, policies and services at one time: before or after the plan.
type reachWorld struct {
	o         overlay.State
	set       object.PolicySet
	policies  map[string][]*object.NetworkPolicy // by namespace and first label of the selector
	pods      netip.Prefix
	classes   map[string]*reachClass
	workloads map[object.Ref]*reachClass
	targets   map[reachTarget]*reachPlace
}

// selectorKey returns the key of a selector's first label in a namespace, by which it is looked up.
func selectorKey(namespace string, selector map[string]string) string {
	if len(selector) == 0 {
		return namespace
	}
	k := slices.Min(slices.Collect(maps.Keys(selector)))
	return namespace + "\x00" + k + "\x00" + selector[k]
}

// labelKeys returns the keys of all selectors that may match these labels.
func labelKeys(namespace string, labels map[string]string) []string {
	out := []string{namespace}
	for k, v := range labels {
		out = append(out, namespace+"\x00"+k+"\x00"+v)
	}
	return out
}

// reachTarget is a port of a service, or of the world outside.
type reachTarget struct {
	to       object.Ref
	port     int
	protocol string
}

// reachPlace has the pods behind a target.
type reachPlace struct {
	backends []reachBackend
	outside  bool // callers from outside keep their addresses
	nodes    bool // callers come from nodes
	deleted  bool // the plan deletes the service, so only the callers that lose it are listed
	key      string
}

type reachBackend struct {
	class *reachClass
	port  int
}

func newReachWorld(o overlay.State) *reachWorld {
	w := &reachWorld{o: o, policies: map[string][]*object.NetworkPolicy{}, classes: map[string]*reachClass{}, workloads: map[object.Ref]*reachClass{},
		targets: map[reachTarget]*reachPlace{}, set: object.PolicySet{Namespaces: map[string]*object.Namespace{}}}
	for x := range o.All(object.KindNetworkPolicy) {
		p := x.(*object.NetworkPolicy)
		w.set.Policies = append(w.set.Policies, p)
		m := selectorKey(p.Namespace, p.Spec.Selector)
		w.policies[m] = append(w.policies[m], p)
	}
	for x := range o.All(object.KindNamespace) {
		w.set.Namespaces[x.Head().Name] = x.(*object.Namespace)
	}
	if n, ok := o.Get(object.Ref{Kind: object.KindNetwork, Name: object.NetworkName}).(*object.Network); ok {
		w.pods, _ = object.Prefix(n.Spec.Pods)
	}
	return w
}

// fill adds workloads and services, including some deleted services; keys are the labels that policies select by.
func (w *reachWorld) fill(keys map[string]bool, deleted []object.Object) {
	sorted := slices.Sorted(maps.Keys(keys))
	selected := w.o.Selector()
	for _, o := range w.o.Workloads() {
		w.workloads[o.Ref()] = w.class(sorted, object.Party{Namespace: o.Head().Namespace, Labels: controller.PodLabels(o), Addresses: w.pods, Ports: o.Template().PortsOf()})
	}
	outside := w.class(nil, object.Party{Addresses: outsideAddress})
	w.workloads[object.ReachOutside] = outside
	w.workloads[object.ReachNodes] = w.class(nil, object.Party{Node: true, Addresses: w.nodes()})
	w.target(reachTarget{object.ReachOutside, outsidePort, "tcp"}, &reachPlace{backends: []reachBackend{{outside, outsidePort}}})
	entered := map[object.Ref]bool{}
	for x := range w.o.All(object.KindIngress) {
		for _, d := range x.(*object.Ingress).Destinations() {
			entered[d.Service] = true
		}
	}
	for i, x := range slices.AppendSeq(deleted, w.o.All(object.KindService)) {
		s := x.(*object.Service)
		ports := s.Spec.Ports
		if len(ports) == 0 || s.Spec.AllPorts { // clients may use any
			ports = append(slices.Clip(ports), object.ServicePort{Protocol: object.AnyProtocol})
		}
		for _, sp := range ports {
			place := &reachPlace{outside: s.Spec.Type == "node_port" && sp.Port != 0, deleted: i < len(deleted)}
			place.nodes = place.outside || entered[s.Ref()] && sp.Port != 0
			for _, o := range selected(s.Namespace, s.Spec.Selector) {
				if n := controller.TargetPort(sp, o.Template()); (n != 0 || sp.Port == 0) && len(s.Spec.Selector) > 0 {
					place.backends = append(place.backends, reachBackend{w.workloads[o.Ref()], n})
				}
			}
			if len(place.backends) > 0 {
				w.target(reachTarget{s.Ref(), sp.Port, sp.Protocol}, place)
			}
		}
	}
}

func (w *reachWorld) target(t reachTarget, place *reachPlace) {
	slices.SortFunc(place.backends, func(a, b reachBackend) int {
		return cmp.Or(cmp.Compare(a.class.name, b.class.name), cmp.Compare(a.port, b.port))
	})
	place.backends = slices.Compact(place.backends)
	var b strings.Builder
	fmt.Fprintf(&b, "%s %v %v %v", t.protocol, place.outside, place.nodes, place.deleted)
	for _, x := range place.backends {
		fmt.Fprintf(&b, "\x00%s\x00%d", x.class.name, x.port)
	}
	place.key = b.String()
	w.targets[t] = place
}

// nodes returns the smallest range that contains the addresses of all nodes.
func (w *reachWorld) nodes() netip.Prefix {
	var all netip.Prefix
	for x := range w.o.All(object.KindNode) {
		a, err := netip.ParseAddrPort(x.(*object.Node).Status.Address)
		if err != nil {
			continue
		}
		addr := a.Addr().Unmap()
		if !all.IsValid() {
			all = netip.PrefixFrom(addr, addr.BitLen())
		}
		for addr.Is4() == all.Addr().Is4() && !all.Contains(addr) {
			all, _ = all.Addr().Prefix(all.Bits() - 1)
		}
	}
	return all
}

// class returns the class of a party, and creates it if it is the first one.
func (w *reachWorld) class(keys []string, p object.Party) *reachClass {
	var b strings.Builder
	fmt.Fprintf(&b, "%s %v %s", p.Namespace, p.Node, p.Addresses)
	for _, k := range keys {
		if v, ok := p.Labels[k]; ok {
			b.WriteString(" " + k + "=" + v)
		}
	}
	for _, c := range p.Ports {
		fmt.Fprintf(&b, " %s:%d/%s", c.Name, c.Port, c.Transport())
	}
	name := b.String()
	if c := w.classes[name]; c != nil {
		return c
	}
	c := &reachClass{name: name, party: p, space: asNamespace(nil)}
	w.classes[name] = c
	if p.Namespace == "" {
		return c
	}
	if ns := w.set.Namespaces[p.Namespace]; ns != nil {
		c.space = ns
	}
	var hold []*object.NetworkPolicy
	for _, m := range labelKeys(p.Namespace, p.Labels) {
		for _, policy := range w.policies[m] {
			if object.HasLabels(p.Labels, policy.Spec.Selector) {
				hold = append(hold, policy)
			}
		}
	}
	slices.SortFunc(hold, func(a, b *object.NetworkPolicy) int { return a.Ref().Compare(b.Ref()) })
	for _, policy := range hold {
		if policy.Spec.Isolates("ingress") {
			c.in = append(c.in, policy)
		}
		if policy.Spec.Isolates("egress") {
			c.out = append(c.out, policy)
		}
	}
	return c
}

// evaluate returns the verdict for all backends together: a connection is allowed if it is allowed
// to each of them.
func (w *reachWorld) evaluate(from *reachClass, to *reachPlace, protocol string) object.Verdict {
	var last object.Verdict
	for _, b := range to.backends {
		set := object.PolicySet{Policies: from.out, Namespaces: w.set.Namespaces}
		if len(b.class.in) > 0 {
			set.Policies = slices.Concat(from.out, b.class.in)
		}
		v := set.Allows(from.party, b.class.party, protocol, b.port)
		if last = v; !v.Allowed {
			return v
		}
	}
	return last
}

// reach compares reachability before and after the plan.
type reach struct {
	keys    map[string]bool
	was, is *reachWorld
	former  map[object.Ref]object.Ref // the names before the plan, by those that it gives to renamed objects
}

// nameBefore returns the name that an object has before the plan. A renamed service or workload is not new: if a policy
// of the same plan closes a renamed service, its clients lose a connection that they have now.
func (r *reach) nameBefore(ref object.Ref) object.Ref { return cmp.Or(r.former[ref], ref) }

// placeBefore returns what is behind a target before the plan, or nil if the target is new.
func (r *reach) placeBefore(t reachTarget) *reachPlace {
	t.to = r.nameBefore(t.to)
	return r.was.targets[t]
}

type callers struct {
	refs    []object.Ref
	was, is *reachClass
	still   bool // no change of their class
}

type places struct {
	targets []reachTarget
	was, is *reachPlace
	still   bool
}

// reachDiff is a change between some callers and some targets.
type reachDiff struct {
	places *places
	isNew  bool
	now    object.Verdict
}

func (x *reachDiff) because() string {
	switch {
	case !x.now.Allowed:
		return fmt.Sprintf("%s isolates %s, and nothing allows it", x.now.By.Address(), x.now.At)
	case x.now.By.IsZero():
		return "nothing isolates them any more"
	}
	return x.now.By.Address() + " allows it"
}

func (r *reach) compare(f *object.Forecast) {
	from, to := r.callers(), r.places()
	changes := map[*callers][]reachDiff{}
	total, pairs := 0, 0
	for _, c := range from {
		for _, t := range to {
			if c.still && t.still || !t.accepts(c) {
				continue
			}
			if pairs++; pairs > reachPairs {
				f.ReachCut = true
				break
			}
			x, changed := r.compareVerdicts(c, t)
			if !changed {
				continue
			}
			total += len(c.refs) * len(t.targets)
			// Callers are ordered by their first members: those of the first lines are enough for
			// the list.
			if len(changes) < reachLines || changes[c] != nil {
				changes[c] = append(changes[c], x)
			}
		}
	}
	groups := map[object.Ref]*callers{}
	for c := range changes {
		for _, ref := range c.refs {
			groups[ref] = c
		}
	}
	for _, ref := range slices.SortedFunc(maps.Keys(groups), object.Ref.Compare) {
		var lines []object.ReachChange
		for _, x := range changes[groups[ref]] {
			for _, t := range x.places.targets {
				lines = append(lines, object.ReachChange{From: ref, To: t.to, Port: t.port, Protocol: t.protocol, Allowed: x.now.Allowed, New: x.isNew, Because: x.because()})
			}
		}
		slices.SortFunc(lines, func(a, b object.ReachChange) int {
			return cmp.Or(a.To.Compare(b.To), cmp.Compare(a.Port, b.Port), cmp.Compare(a.Protocol, b.Protocol))
		})
		f.Reach = append(f.Reach, lines[:min(len(lines), reachLines-len(f.Reach))]...)
		if len(f.Reach) == reachLines {
			break
		}
	}
	f.ReachMore = total - len(f.Reach)
}

func (p *reachPlace) same(o *reachPlace) bool {
	return p != nil && o != nil && p.key == o.key && slices.EqualFunc(p.backends, o.backends, func(a, b reachBackend) bool { return a.class.same(b.class) })
}

// accepts reports whether the target accepts connections from such callers at all.
func (t *places) accepts(c *callers) bool {
	switch c.refs[0] {
	case object.ReachOutside:
		return t.is.outside
	case object.ReachNodes:
		return t.is.nodes
	}
	return true
}

// compareVerdicts returns the change for some callers and a target; false if there is none. New
// workloads and services are compared with a namespace without policies, and only within their
// namespace: there an unexpected refusal is worth a line.
func (r *reach) compareVerdicts(c *callers, t *places) (reachDiff, bool) {
	protocol := t.targets[0].protocol
	x := reachDiff{places: t, isNew: c.was == nil || t.was == nil}
	before := object.Verdict{Allowed: true}
	if !x.isNew {
		before = r.was.evaluate(c.was, t.was, protocol)
	} else if a, b := c.is.party.Namespace, t.is.backends[0].class.party.Namespace; a != "" && b != "" && a != b {
		return reachDiff{}, false
	}
	x.now = r.is.evaluate(c.is, t.is, protocol)
	return x, before.Allowed != x.now.Allowed && (!t.is.deleted || before.Allowed && !x.isNew)
}

// callers returns the workloads after the plan, grouped by their classes before and after it.
func (r *reach) callers() (out []*callers) {
	groups := map[[2]*reachClass]*callers{}
	for _, ref := range slices.SortedFunc(maps.Keys(r.is.workloads), object.Ref.Compare) {
		was, is := r.was.workloads[r.nameBefore(ref)], r.is.workloads[ref]
		key := [2]*reachClass{was, is}
		if groups[key] == nil {
			groups[key] = &callers{was: was, is: is, still: was.same(is)}
			out = append(out, groups[key])
		}
		groups[key].refs = append(groups[key].refs, ref)
	}
	return out
}

// places returns the targets after the plan, grouped by their backends before and after it.
func (r *reach) places() (out []*places) {
	groups := map[[2]string]*places{}
	for _, t := range slices.SortedFunc(maps.Keys(r.is.targets), func(a, b reachTarget) int {
		return cmp.Or(a.to.Compare(b.to), cmp.Compare(a.port, b.port), cmp.Compare(a.protocol, b.protocol))
	}) {
		was, is := r.placeBefore(t), r.is.targets[t]
		key := [2]string{cmp.Or(was, &reachPlace{}).key, is.key}
		if groups[key] == nil {
			groups[key] = &places{was: was, is: is, still: was.same(is)}
			out = append(out, groups[key])
		}
		groups[key].targets = append(groups[key].targets, t)
	}
	return out
}
