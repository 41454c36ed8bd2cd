package state

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"github.com/berthdev/berth/cluster/object"
)

// Planned matches pods with the nodes that a plan showed for them.
//
// A new pod gets the lowest number that is free in its set. Whether a number is free depends on
// how long a former pod takes to stop, which no forecast knows. A pod whose name the plan does not
// have therefore stands in for a planned pod of its set that does not exist.
type Planned struct {
	v     *Snapshot
	nodes map[string]string
	since uint64

	ordinals map[string][]int                 // the planned numbers by "NAMESPACE/SET"; nil until needed
	standIns map[object.Ref]map[string]string // planned names by owner and pod name
}

// Planned returns the matching for the nodes of a plan, whose keys are "NAMESPACE/POD". Only pods
// that were created after the index since can stand in for others.
func (v *Snapshot) Planned(nodes map[string]string, since uint64) *Planned {
	return &Planned{v: v, nodes: nodes, since: since}
}

// Name returns the key under which the plan has a pod, or "" if it has none.
func (p *Planned) Name(pod *object.Pod) string {
	if len(p.nodes) == 0 {
		return ""
	}
	if name := plannedKey(pod.Namespace, pod.Name); p.nodes[name] != "" {
		return name
	}
	if pod.Owner.Kind != object.KindReplicaSet && pod.Owner.Kind != object.KindDaemonSet {
		return "" // the names of other pods do not depend on timing
	}
	matched, ok := p.standIns[pod.Owner]
	if !ok {
		matched = p.match(pod.Owner)
		if p.standIns == nil {
			p.standIns = map[object.Ref]map[string]string{}
		}
		p.standIns[pod.Owner] = matched
	}
	return matched[pod.Name]
}

// Node returns the planned node of a pod, or "" if there is none.
func (p *Planned) Node(pod *object.Pod) string { return p.nodes[p.Name(pod)] }

// match pairs the unplanned pods of an owner with vacant names. A pod that has a node prefers a name
// that was planned there. The others take the highest ones, because the set uses those last.
func (p *Planned) match(owner object.Ref) map[string]string {
	bySet := map[string][]*object.Pod{}
	for pod := range p.v.PodsOf(owner) {
		name := plannedKey(pod.Namespace, pod.Name)
		if set, _, ok := cutOrdinal(name); ok && pod.Created > p.since && !pod.Spec.Stop && p.nodes[name] == "" {
			bySet[set] = append(bySet[set], pod)
		}
	}
	matched := map[string]string{}
	for set, pods := range bySet {
		vacant := p.vacant(owner.Namespace, set)
		onNode := map[string][]string{}
		for _, name := range vacant {
			onNode[p.nodes[name]] = append(onNode[p.nodes[name]], name)
		}
		taken := map[string]bool{}
		pods = slices.DeleteFunc(pods, func(pod *object.Pod) bool {
			names := onNode[pod.Spec.Node]
			if len(names) > 0 {
				matched[pod.Name], taken[names[0]], onNode[pod.Spec.Node] = names[0], true, names[1:]
			}
			return len(names) > 0
		})
		vacant = slices.DeleteFunc(vacant, func(name string) bool { return taken[name] })
		slices.SortStableFunc(pods, func(a, b *object.Pod) int { return cmp.Compare(a.Created, b.Created) })
		for i := range min(len(pods), len(vacant)) {
			matched[pods[i].Name] = vacant[i]
		}
	}
	return matched
}

// vacant returns the planned names of a set that no pod has, or only one that is stopping.
func (p *Planned) vacant(namespace, set string) (names []string) {
	if p.ordinals == nil {
		p.ordinals = map[string][]int{}
		for name := range p.nodes {
			if set, n, ok := cutOrdinal(name); ok {
				p.ordinals[set] = append(p.ordinals[set], n)
			}
		}
	}
	slices.Sort(p.ordinals[set])
	for _, n := range slices.Backward(p.ordinals[set]) {
		name := set + "-" + strconv.Itoa(n)
		pod, ok := Find[*object.Pod](p.v, object.Ref{Kind: object.KindPod, Namespace: namespace, Name: name[len(namespace)+1:]})
		if !ok || pod.Spec.Stop {
			names = append(names, name)
		}
	}
	return names
}

func plannedKey(namespace, pod string) string { return namespace + "/" + pod }

// cutOrdinal splits a name of the form SET-NUMBER.
func cutOrdinal(name string) (set string, n int, ok bool) {
	i := strings.LastIndexByte(name, '-')
	n, err := strconv.Atoi(name[i+1:])
	return name[:max(i, 0)], n, i > 0 && err == nil
}

// PlannedSet returns the set that a planned pod belongs to, as a reference to a pod with the name of that set.
func PlannedSet(pod object.Ref) object.Ref {
	set, _, _ := cutOrdinal(pod.Name)
	pod.Name = cmp.Or(set, pod.Name)
	return pod
}
