package network

import (
	"cmp"
	"maps"
	"net/netip"
	"reflect"
	"slices"
	"strconv"
	"time"

	"github.com/berthdev/berth/cluster/controller/internal/reconcile"
	"github.com/berthdev/berth/cluster/controller/internal/traffic"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// Policies is the controller of network policies: it resolves policies, and the isolation of
// namespaces, to rules about addresses. A key is the ref of the rules.
//
// The rules list the peers of a policy and not the pods that it selects: each node knows its own.
// So a pod that comes or goes changes only the policies that have it among their peers.
type Policies struct{}

const (
	// rulesLarge is the number of addresses from which rules are large, and rulesPause the least
	// time between two versions of large rules: while many pods start they are sent to all nodes a
	// few times, not once for each pod.
	rulesLarge = 256
	rulesPause = 250 * time.Millisecond
)

// Name implements reconcile.Controller.
func (Policies) Name() string { return "network_policy" }

func rulesOf(namespace, policy string) object.Ref {
	return object.Ref{Kind: object.KindPolicyRules, Namespace: namespace, Name: policy}
}

// Inputs implements reconcile.Controller.
func (Policies) Inputs() []reconcile.Input {
	return []reconcile.Input{
		{Kind: object.KindNetworkPolicy, Keys: func(_ *state.Snapshot, e state.Event) []object.Ref {
			return []object.Ref{rulesOf(e.Ref.Namespace, e.Ref.Name)}
		}},
		{Kind: object.KindPolicyRules, Keys: func(v *state.Snapshot, e state.Event) []object.Ref { return ifOrphaned(v, e, e.Ref) }},
		{Kind: object.KindNamespace, Keys: func(v *state.Snapshot, e state.Event) []object.Ref {
			before, _ := e.Before.(*object.Namespace)
			after, _ := e.After.(*object.Namespace)
			var keys []object.Ref
			if before == nil || !slices.Equal(isolated(before), isolated(after)) {
				keys = append(keys, rulesOf(e.Ref.Name, object.NamespaceRules))
			}
			if before != nil && after != nil && maps.Equal(before.Labels, after.Labels) {
				return keys
			}
			return append(keys, policiesWith(v, func(q *object.PolicyPeer) bool {
				return len(q.NamespaceSelector) > 0 && q.Covers("", e.Ref.Name, before) != q.Covers("", e.Ref.Name, after)
			})...)
		}},
		{Kind: object.KindPod, Keys: func(v *state.Snapshot, e state.Event) []object.Ref {
			if v.Count(object.KindNetworkPolicy) == 0 {
				return nil
			}
			before, _ := e.Before.(*object.Pod)
			after, _ := e.After.(*object.Pod)
			if locationOf(before) == locationOf(after) && (before == nil || after == nil || maps.Equal(before.Labels, after.Labels)) {
				return nil
			}
			var keys []object.Ref
			for _, p := range []*object.Pod{before, after} {
				if locationOf(p) == (location{}) {
					continue
				}
				for policy := range v.PoliciesAbout(p.Namespace, p.Labels) {
					if key := rulesOf(policy.Namespace, policy.Name); !slices.Contains(keys, key) && selectsPod(v, policy, p) {
						keys = append(keys, key)
					}
				}
			}
			return keys
		}},
		{Kind: object.KindNode, Keys: func(v *state.Snapshot, e state.Event) []object.Ref {
			before, _ := e.Before.(*object.Node)
			after, _ := e.After.(*object.Node)
			if slices.Equal(nodeAddresses(before), nodeAddresses(after)) {
				return nil
			}
			return policiesWith(v, func(q *object.PolicyPeer) bool { return q.Nodes })
		}},
	}
}

// Outputs implements reconcile.Controller.
func (Policies) Outputs() []object.Kind { return []object.Kind{object.KindPolicyRules} }

func isolated(ns *object.Namespace) []string {
	return cmp.Or(ns, &object.Namespace{}).Spec.Isolate
}

// policiesWith returns the refs of the rules of all policies that have such a peer.
func policiesWith(v *state.Snapshot, such func(*object.PolicyPeer) bool) []object.Ref {
	var keys []object.Ref
	for p := range state.All[*object.NetworkPolicy](v, object.KindNetworkPolicy) {
		if slices.ContainsFunc(peersOf(p), such) {
			keys = append(keys, rulesOf(p.Namespace, p.Name))
		}
	}
	return keys
}

// peersOf returns the peers of all versions of a policy.
func peersOf(p *object.NetworkPolicy) []*object.PolicyPeer {
	peers := slices.Collect(p.Spec.Peers())
	for i := range p.Status.Versions {
		peers = slices.AppendSeq(peers, p.Status.Versions[i].Spec.Peers())
	}
	return peers
}

// selectsPod reports whether a pod is among the peers of a policy.
func selectsPod(v *state.Snapshot, policy *object.NetworkPolicy, p *object.Pod) bool {
	ns, _ := state.Find[*object.Namespace](v, object.Ref{Kind: object.KindNamespace, Name: p.Namespace})
	for _, q := range peersOf(policy) {
		if q.CIDR == "" && !q.Nodes && object.HasLabels(p.Labels, q.Selector) && q.Covers(policy.Namespace, p.Namespace, ns) {
			return true
		}
	}
	return false
}

// location has everything about a pod that rules depend on, besides its labels.
type location struct {
	created           uint64
	address, template string
}

// locationOf returns the address that packets of a pod come from; the zero value if it has none.
// Pods that are stopping still send packets, and pods on a lost node may.
func locationOf(p *object.Pod) location {
	if p == nil || p.Status.Address == "" || p.Terminal() && p.Status.Phase != object.PodLost {
		return location{}
	}
	return location{p.Created, p.Status.Address, p.Spec.Template}
}

// nodeAddresses returns the addresses that packets of a node itself may come from: its own, and its
// addresses in the range of its pods.
func nodeAddresses(n *object.Node) []netip.Addr {
	if n == nil {
		return nil
	}
	var out []netip.Addr
	if a, err := netip.ParseAddrPort(n.Status.Address); err == nil {
		out = append(out, a.Addr().Unmap())
	}
	if r, err := netip.ParsePrefix(n.Spec.PodRange); err == nil {
		out = append(out, r.Masked().Addr(), r.Masked().Addr().Next())
	}
	return out
}

// Reconcile implements reconcile.Controller. Each selector of a policy in transition has rules of its own, whose
// names end in a number.
func (Policies) Reconcile(v *state.Snapshot, key object.Ref, now time.Time) (reconcile.Result, error) {
	w := reconcile.NewWork("network_policy", v, now)
	of, specs := resolveRules(v, key)
	for i, ref := 0, key; i < len(specs) || w.Exists(ref); i, ref.Name = i+1, key.Name+"@"+strconv.Itoa(i+1) {
		have, exists := state.Find[*object.PolicyRules](v, ref)
		if i >= len(specs) {
			w.SetReason("policy %s no longer exists", ref.Name)
			w.Changes.Delete(have)
			continue
		}
		want := &object.PolicyRules{Meta: object.Meta{Kind: ref.Kind, Namespace: ref.Namespace, Name: ref.Name, Stack: of.Head().Stack, Owner: of.Ref()}, Spec: specs[i]}
		w.SetReason("peers of %s", of.Ref().Address())
		switch {
		case !exists:
			w.Changes.Create(want)
		case reflect.DeepEqual(have.Spec, want.Spec) && have.Stack == want.Stack && have.Owner == want.Owner:
		case now.Before(have.ChangedAt.Add(rulesPause)) && addressesIn(&have.Spec) > rulesLarge && of.Head().Version < have.Version:
			w.WakeAt(have.ChangedAt.Add(rulesPause))
		default:
			w.Changes.Update(have, want)
		}
	}
	return w.Finish()
}

// resolveRules returns the policy or namespace of a key, and its rules.
func resolveRules(v *state.Snapshot, key object.Ref) (of object.Object, specs []object.PolicyRulesSpec) {
	if p, ok := state.Find[*object.NetworkPolicy](v, object.Ref{Kind: object.KindNetworkPolicy, Namespace: key.Namespace, Name: key.Name}); ok {
		for _, spec := range traffic.PolicySpecs(p) {
			specs = append(specs, resolvePolicy(v, &object.NetworkPolicy{Meta: p.Meta, Spec: spec}))
		}
		return p, specs
	}
	ns, _ := state.Find[*object.Namespace](v, object.Ref{Kind: object.KindNamespace, Name: key.Namespace})
	if key.Name != object.NamespaceRules || len(isolated(ns)) == 0 {
		return nil, nil
	}
	var spec object.PolicyRulesSpec
	if slices.Contains(ns.Spec.Isolate, "ingress") {
		spec.Ingress = &object.PolicyRuleSet{}
	}
	if slices.Contains(ns.Spec.Isolate, "egress") {
		spec.Egress = &object.PolicyRuleSet{}
	}
	return ns, append(specs, spec)
}

func addressesIn(s *object.PolicyRulesSpec) int {
	n := 0
	for _, set := range []*object.PolicyRuleSet{s.Ingress, s.Egress} {
		if set != nil {
			for i := range set.Rules {
				n += len(set.Rules[i].Peers)
			}
		}
	}
	return n
}

func resolvePolicy(v *state.Snapshot, p *object.NetworkPolicy) object.PolicyRulesSpec {
	spec := object.PolicyRulesSpec{Selector: p.Spec.Selector}
	if p.Spec.Isolates("ingress") {
		spec.Ingress = &object.PolicyRuleSet{}
		for _, r := range p.Spec.Ingress {
			var ports []object.ResolvedPort
			for _, x := range r.Ports {
				if n, ok := x.Port.Number(); ok {
					ports = append(ports, object.ResolvedPort{Protocol: x.Protocol, From: n, To: max(n, x.To)})
				} else {
					ports = append(ports, object.ResolvedPort{Protocol: x.Protocol, Name: string(x.Port)})
				}
			}
			spec.Ingress.Rules = append(spec.Ingress.Rules, rulesFor(resolvePeers(v, p, r.From), ports)...)
		}
	}
	if p.Spec.Isolates("egress") {
		spec.Egress = &object.PolicyRuleSet{}
		for _, r := range p.Spec.Egress {
			peers := resolvePeers(v, p, r.To)
			ports, none := egressPorts(v, r.Ports, peers)
			if !none {
				spec.Egress.Rules = append(spec.Egress.Rules, rulesFor(peers, ports)...)
			}
		}
	}
	return spec
}

// resolvedPeers has the peers of a rule as pods and ranges.
type resolvedPeers struct {
	any        bool
	pods       []*object.Pod
	ranges     []string            // of nodes, and of cidr without except
	withExcept []object.PolicyPeer // cidr with except
}

func resolvePeers(v *state.Snapshot, p *object.NetworkPolicy, peers []object.PolicyPeer) resolvedPeers {
	r := resolvedPeers{any: len(peers) == 0}
	for _, q := range peers {
		switch {
		case q.Nodes:
			for n := range state.All[*object.Node](v, object.KindNode) {
				for _, a := range nodeAddresses(n) {
					r.ranges = append(r.ranges, a.String())
				}
			}
		case q.CIDR != "" && len(q.Except) == 0:
			r.ranges = append(r.ranges, q.CIDR)
		case q.CIDR != "":
			r.withExcept = append(r.withExcept, q)
		default:
			for _, ns := range namespacesOf(v, p, &q) {
				r.pods = slices.AppendSeq(r.pods, podsIn(v, ns, q.Selector))
			}
		}
	}
	return r
}

// namespacesOf returns the namespaces that a peer selects.
func namespacesOf(v *state.Snapshot, p *object.NetworkPolicy, q *object.PolicyPeer) []string {
	find := func(name string) *object.Namespace {
		ns, _ := state.Find[*object.Namespace](v, object.Ref{Kind: object.KindNamespace, Name: name})
		return ns
	}
	candidates := q.Namespaces
	switch {
	case len(candidates) > 0:
	case len(q.NamespaceSelector) == 0:
		candidates = []string{p.Namespace}
	default:
		for ns := range state.All[*object.Namespace](v, object.KindNamespace, state.WithLabels(q.NamespaceSelector)) {
			candidates = append(candidates, ns.Name)
		}
	}
	return slices.DeleteFunc(slices.Clone(candidates), func(name string) bool { return !q.Covers(p.Namespace, name, find(name)) })
}

// podsIn yields the pods of a namespace that have addresses and these labels.
func podsIn(v *state.Snapshot, namespace string, labels map[string]string) func(func(*object.Pod) bool) {
	all := v.AllPodsWith(namespace, labels)
	if len(labels) == 0 {
		all = state.All[*object.Pod](v, object.KindPod, state.InNamespace(namespace))
	}
	return func(yield func(*object.Pod) bool) {
		for p := range all {
			if locationOf(p) != (location{}) && !yield(p) {
				return
			}
		}
	}
}

// egressPorts resolves named ports by the pods that have them. none means that no pod has any of
// the ports.
func egressPorts(v *state.Snapshot, ports []object.PolicyPort, peers resolvedPeers) (out []object.ResolvedPort, none bool) {
	for _, x := range ports {
		if n, ok := x.Port.Number(); ok {
			out = append(out, object.ResolvedPort{Protocol: x.Protocol, From: n, To: max(n, x.To)})
			continue
		}
		by := map[int][]string{}
		for _, p := range peers.pods {
			for _, c := range v.Template(p).PortsOf() {
				if c.Name == string(x.Port) && c.Transport() == x.Protocol {
					by[c.Port] = append(by[c.Port], p.Status.Address)
				}
			}
		}
		for _, n := range slices.Sorted(maps.Keys(by)) {
			out = append(out, object.ResolvedPort{Protocol: x.Protocol, From: n, To: n, Addresses: sortedRanges(by[n])})
		}
	}
	return out, len(ports) > 0 && len(out) == 0
}

// rulesFor returns the rules of resolved peers: one, and one more for each range with exceptions.
func rulesFor(peers resolvedPeers, ports []object.ResolvedPort) []object.PolicyRule {
	if peers.any {
		return []object.PolicyRule{{Anybody: true, Ports: ports}}
	}
	list := slices.Clone(peers.ranges)
	for _, p := range peers.pods {
		list = append(list, p.Status.Address)
	}
	var out []object.PolicyRule
	// A rule without peers allows nothing. It is kept so that the replacement of an only peer changes just an address.
	if list = sortedRanges(list); len(list) > 0 || len(peers.withExcept) == 0 {
		out = append(out, object.PolicyRule{Peers: list, Ports: ports})
	}
	for _, q := range peers.withExcept {
		out = append(out, object.PolicyRule{Peers: []string{q.CIDR}, Except: sortedRanges(q.Except), Ports: ports})
	}
	return out
}

// sortedRanges sorts addresses and ranges by number, and removes duplicates.
func sortedRanges(list []string) []string {
	type item struct {
		p netip.Prefix
		s string
	}
	items := make([]item, 0, len(list))
	for _, s := range list {
		if p, ok := object.Prefix(s); ok {
			items = append(items, item{p, s})
		}
	}
	slices.SortFunc(items, func(a, b item) int { return a.p.Compare(b.p) })
	items = slices.CompactFunc(items, func(a, b item) bool { return a.p == b.p })
	out := slices.Grow([]string(nil), len(items)) // An empty list is nil, as it is after decoding.
	for _, x := range items {
		out = append(out, x.s)
	}
	return out
}
