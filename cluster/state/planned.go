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

	ordinals map[string][]int                  // the planned numbers by "NAMESPACE/SET"; nil until needed
	standIns map[object.Ref]map[string]string  // planned names by owner and pod name
	pods     map[string]map[string]*object.Pod // by namespace and planned name
}

// Planned returns the matching for the nodes of a plan, whose keys are "NAMESPACE/POD". Only pods
// that were created after the index since can stand in for others.
func (v *Snapshot) Planned(nodes map[string]string, since uint64) *Planned {
	return &Planned{v: v, nodes: nodes, since: since, pods: map[string]map[string]*object.Pod{}}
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

// Pod returns the pod that the plan has under a key, or the one that stands in for it; nil if there is none.
func (p *Planned) Pod(key string) *object.Pod {
	namespace, name, _ := strings.Cut(key, "/")
	pod, ok := Find[*object.Pod](p.v, object.Ref{Kind: object.KindPod, Namespace: namespace, Name: name})
	if ok && !pod.Spec.Stop {
		return pod
	}
	if p.pods[namespace] == nil {
		p.pods[namespace] = map[string]*object.Pod{}
		for x := range All[*object.Pod](p.v, object.KindPod, InNamespace(namespace)) {
			if x.Created > p.since && !x.Spec.Stop {
				p.pods[namespace][p.Name(x)] = x
			}
		}
	}
	return cmp.Or(p.pods[namespace][key], pod)
}

// match pairs the unplanned pods of an owner with vacant names. It offers the highest ones first, because the set
// uses those last.
func (p *Planned) match(owner object.Ref) map[string]string {
	bySet := map[object.Ref][]*object.Pod{}
	for pod := range p.v.PodsOf(owner) {
		if pod.Created > p.since && !pod.Spec.Stop && p.nodes[plannedKey(pod.Namespace, pod.Name)] == "" {
			bySet[PlannedSet(pod.Ref())] = append(bySet[PlannedSet(pod.Ref())], pod)
		}
	}
	matched := map[string]string{}
	for set, pods := range bySet {
		slices.SortStableFunc(pods, func(a, b *object.Pod) int { return cmp.Compare(a.Created, b.Created) })
		vacant := p.vacant(set)
		for pod, i := range MatchSlots(pods, vacant) {
			matched[pod.Name] = plannedKey(set.Namespace, vacant[i].Pod.Name)
		}
	}
	return matched
}

// MatchSlots returns the index of each pod's slot among those that a plan has for their set. A pod of a daemon set is
// known by its node, and a member or the pod of a job by its name. Replicas can take any slot.
func MatchSlots(pods []*object.Pod, slots []object.PlannedStart) map[*object.Pod]int {
	if len(slots) == 0 {
		return nil
	}
	matched, taken := map[*object.Pod]int{}, make([]bool, len(slots))
	by := func(key func(object.PlannedStart) string, applies func(owner object.Kind) bool) {
		free := map[string][]int{}
		for i, x := range slots {
			if !taken[i] {
				free[key(x)] = append(free[key(x)], i)
			}
		}
		for _, p := range pods {
			k := key(object.PlannedStart{Pod: p.Ref(), Template: p.Spec.Template, Node: cmp.Or(p.Spec.Node, p.Home(), "?")})
			if _, done := matched[p]; !done && len(free[k]) > 0 && applies(p.Owner.Kind) {
				matched[p], taken[free[k][0]], free[k] = free[k][0], true, free[k][1:]
			}
		}
	}
	hasName := func(k object.Kind) bool { return !k.PerNode() }
	isReplica := func(k object.Kind) bool { return k == object.KindReplicaSet }
	by(func(x object.PlannedStart) string { return x.Pod.Name + " " + x.Template }, hasName)
	by(func(x object.PlannedStart) string { return x.Pod.Name }, hasName)
	by(func(x object.PlannedStart) string { return x.Node }, func(k object.Kind) bool { return k.PerNode() || isReplica(k) })
	by(func(object.PlannedStart) string { return "" }, isReplica)
	return matched
}

// vacant returns the planned names of a set that no pod has, or only one that is stopping.
func (p *Planned) vacant(of object.Ref) (slots []object.PlannedStart) {
	set := plannedKey(of.Namespace, of.Name)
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
		ref := object.Ref{Kind: object.KindPod, Namespace: of.Namespace, Name: of.Name + "-" + strconv.Itoa(n)}
		if pod, ok := Find[*object.Pod](p.v, ref); !ok || pod.Spec.Stop {
			slots = append(slots, object.PlannedStart{Pod: ref, Node: p.nodes[plannedKey(ref.Namespace, ref.Name)]})
		}
	}
	return slots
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
