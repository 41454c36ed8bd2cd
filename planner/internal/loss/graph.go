package loss

import (
	"cmp"
	"maps"
	"slices"

	"github.com/berthdev/berth/cluster/controller"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
	"github.com/berthdev/berth/planner/internal/query"
)

// graph says what depends on what: an ingress on its services, a service on the workloads of its pods, and a workload
// on the services and members that it refers to. Jobs are no part of it, because requests do not wait for them.
type graph struct {
	targets  []object.Ref          // the ingresses and services, in order
	hosts    map[object.Ref]string // of the ingresses
	services map[object.Ref]*object.Service
	backends map[object.Ref][]object.Ref // the workloads of each service
	needs    map[object.Ref][]object.Ref
	users    map[object.Ref][]object.Ref // the reverse of needs
	// coordinators are the sets that a set with a primary probe refers to, such as its etcd. The declared takeover
	// covers their own elections.
	coordinators map[object.Ref]bool
}

func newGraph(v *state.Snapshot) *graph {
	g := &graph{
		hosts: map[object.Ref]string{}, services: map[object.Ref]*object.Service{}, backends: backendsOf(v),
		needs: map[object.Ref][]object.Ref{}, users: map[object.Ref][]object.Ref{}, coordinators: map[object.Ref]bool{},
	}
	for in := range state.All[*object.Ingress](v, object.KindIngress) {
		g.targets = append(g.targets, in.Ref())
		g.hosts[in.Ref()] = in.Spec.Host
		for _, to := range in.Destinations() {
			g.link(in.Ref(), to.Service)
		}
	}
	fronts := map[object.Ref][]object.Ref{} // the reverse of backends
	for s := range state.All[*object.Service](v, object.KindService) {
		g.targets = append(g.targets, s.Ref())
		g.services[s.Ref()] = s
		for _, w := range g.backends[s.Ref()] {
			g.link(s.Ref(), w)
			fronts[w] = append(fronts[w], s.Ref())
		}
	}
	refs := newReferences(v, fronts)
	for s := range state.All[*object.Service](v, object.KindService) {
		for _, to := range refs.inText(s.Namespace, s.Spec.ExternalName) {
			g.link(s.Ref(), to)
		}
	}
	for _, ref := range slices.SortedFunc(maps.Keys(fronts), object.Ref.Compare) {
		w, _ := v.Get(ref)
		for _, to := range refs.of(w) {
			g.link(ref, to)
		}
		if set, ok := w.(*object.StatefulSet); ok {
			g.addSet(set)
		}
	}
	return g
}

func (g *graph) link(from, to object.Ref) {
	if !slices.Contains(g.needs[from], to) {
		g.needs[from] = append(g.needs[from], to)
		g.users[to] = append(g.users[to], from)
	}
}

// addSet adds the members and the coordinators of a set whose references are known.
func (g *graph) addSet(set *object.StatefulSet) {
	for i := range set.Replicas() {
		g.link(memberRef(set, i), set.Ref())
	}
	if set.Spec.Pod.PrimaryProbe() == nil {
		return
	}
	for _, service := range g.needs[set.Ref()] {
		for _, w := range g.backends[service] {
			g.coordinators[w] = true
		}
	}
}

// backendsOf returns the workloads that are meant to serve each service, even if they have no pod at present.
func backendsOf(v *state.Snapshot) map[object.Ref][]object.Ref {
	backends := map[object.Ref][]object.Ref{}
	add := func(service, workload object.Ref) {
		if slices.Contains(backends[service], workload) {
			return
		}
		if w, ok := v.Get(workload); ok && query.DesiredPods(w) > 0 {
			backends[service] = append(backends[service], workload)
		}
	}
	for s := range state.All[*object.Service](v, object.KindService) {
		for _, selector := range query.ActiveSelectors(s) {
			for p := range v.PodsWith(s.Namespace, selector) {
				if !p.IsRun() && p.Status.Phase != object.PodSucceeded {
					add(s.Ref(), v.WorkloadOf(p))
				}
			}
		}
	}
	for _, kind := range []object.Kind{object.KindDeployment, object.KindStatefulSet} {
		for w := range v.List(kind) {
			labels := controller.PodLabels(w)
			for s := range v.ServicesFor(w.Head().Namespace, labels) {
				if object.HasLabels(labels, s.Spec.Selector) {
					add(s.Ref(), w.Ref())
				}
			}
		}
	}
	return backends
}

// propagate gives each target the worst verdict among itself and all that it depends on, and returns the affected ones.
// The worst verdicts spread first, so each object is visited once, also in a cycle.
func (g *graph) propagate(own map[object.Ref]object.LossVerdict) (affected []object.LossVerdict) {
	var sources []object.Ref
	for r, v := range own {
		if v.Outcome != object.LossUnaffected {
			sources = append(sources, r)
		}
	}
	slices.SortFunc(sources, func(a, b object.Ref) int { return cmp.Or(own[b].Compare(own[a]), a.Compare(b)) })
	final := map[object.Ref]object.LossVerdict{}
	var queue []object.Ref
	reach := func(r object.Ref, v object.LossVerdict) {
		if _, done := final[r]; !done {
			final[r] = worse(own[r], v)
			queue = append(queue, r)
		}
	}
	for _, source := range sources {
		for reach(source, own[source]); len(queue) > 0; queue = queue[1:] {
			for _, user := range g.users[queue[0]] {
				reach(user, through(queue[0], final[queue[0]]))
			}
		}
	}
	for _, r := range g.targets {
		if v, ok := final[r]; ok {
			v.Ref = r
			v.Name = g.hosts[r]
			affected = append(affected, v)
		}
	}
	return affected
}
