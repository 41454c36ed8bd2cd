package network

import (
	"cmp"
	"maps"
	"reflect"
	"slices"
	"time"

	"github.com/berthdev/berth/cluster/controller/internal/reconcile"
	"github.com/berthdev/berth/cluster/controller/internal/traffic"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// Endpoints is the controller of endpoints: it keeps the list of pods behind each service.
type Endpoints struct{}

// Name implements reconcile.Controller.
func (Endpoints) Name() string { return "endpoints" }

// Inputs implements reconcile.Controller.
func (Endpoints) Inputs() []reconcile.Input {
	return []reconcile.Input{
		{Kind: object.KindService, Keys: reconcile.OwnKey},
		{Kind: object.KindEndpoints, Keys: func(v *state.Snapshot, e state.Event) []object.Ref {
			return ifOrphaned(v, e, object.Ref{Kind: object.KindService, Namespace: e.Ref.Namespace, Name: e.Ref.Name})
		}},
		{Kind: object.KindDeployment, Keys: func(v *state.Snapshot, e state.Event) []object.Ref {
			before, _ := e.Before.(*object.Deployment)
			after, _ := e.After.(*object.Deployment)
			if canaryStateOf(before) == canaryStateOf(after) {
				return nil
			}
			var keys []object.Ref
			for s := range v.ServicesFor(e.Ref.Namespace, reconcile.EventObject(e).(*object.Deployment).Spec.Pod.Labels) {
				keys = append(keys, s.Ref())
			}
			return keys
		}},
		{Kind: object.KindPod, Keys: func(v *state.Snapshot, e state.Event) []object.Ref {
			before, _ := e.Before.(*object.Pod)
			after, _ := e.After.(*object.Pod)
			if servingStateOf(before) == servingStateOf(after) && (before == nil || after == nil || maps.Equal(before.Labels, after.Labels)) {
				return nil
			}
			var keys []object.Ref
			for _, p := range []*object.Pod{before, after} {
				if p == nil {
					continue
				}
				for s := range v.ServicesFor(p.Namespace, p.Labels) {
					if !slices.Contains(keys, s.Ref()) {
						keys = append(keys, s.Ref())
					}
				}
			}
			return keys
		}},
	}
}

// ifOrphaned returns a key if the owner of a derived object is gone. A new leader has not seen that deletion.
func ifOrphaned(v *state.Snapshot, e state.Event, key object.Ref) []object.Ref {
	if _, exists := v.Get(reconcile.EventObject(e).Head().Owner); exists || e.After == nil {
		return nil
	}
	return []object.Ref{key}
}

// Outputs implements reconcile.Controller.
func (Endpoints) Outputs() []object.Kind { return []object.Kind{object.KindEndpoints} }

// servingState has everything about a pod that endpoints depend on, besides its labels.
type servingState struct {
	created                 uint64
	node, address, template string
	ready, leaving          bool
	ending                  bool // its node stops it without a request of the masters
	down                    bool // see isDown
	lost                    bool // its node is lost, but it may still run
	claims                  bool // its primary probe passes
	primaryIndex            uint64
}

// servingStateOf returns where a pod can be reached; the zero value if nowhere. Pods that are
// stopping still answer open connections.
func servingStateOf(p *object.Pod) servingState {
	if p == nil || p.Spec.Node == "" || p.Status.Address == "" {
		return servingState{}
	}
	lost := p.Status.Phase == object.PodLost && !p.Spec.Stop
	if p.Terminal() && !lost {
		return servingState{}
	}
	ending := p.Status.Phase == object.PodStopping || p.Status.Reason == object.ReasonEvicted
	return servingState{
		created: p.Created, node: p.Spec.Node, address: p.Status.Address, template: p.Spec.Template,
		ready: p.Status.Ready && !p.Spec.Stop, leaving: p.Spec.Stop, ending: ending, down: isDown(p), lost: lost,
		claims: p.Status.Primary, primaryIndex: p.Status.PrimaryIndex,
	}
}

// servedUntilLost reports whether a lost pod was ready when its node was lost. Only its endpoint remembers that.
// Until all masters store Endpoint.Lost, the next reconciliation therefore drops the pod.
func servedUntilLost(have *object.Endpoints, pod string) bool {
	byPod := func(e object.Endpoint, pod string) int { return cmp.Compare(e.Pod, pod) }
	if i, ok := slices.BinarySearchFunc(have.Spec.Ready, pod, byPod); ok {
		return !have.Spec.Ready[i].Unready
	}
	i, ok := slices.BinarySearchFunc(have.Spec.NotReady, pod, byPod)
	return ok && have.Spec.NotReady[i].Lost
}

// isDown reports whether all containers of a pod have exited or cannot start. A pod that is starting normally is not
// down, because its first process waits until the services with include_unready list it.
func isDown(p *object.Pod) bool {
	s := &p.Status
	has := func(state string) bool {
		return slices.ContainsFunc(s.Containers, func(c object.ContainerStatus) bool { return c.State == state })
	}
	return !has("running") && (s.Phase == object.PodRunning && has("exited") || s.Reason != "" && !s.Ready)
}

// Reconcile implements reconcile.Controller.
func (Endpoints) Reconcile(v *state.Snapshot, key object.Ref, now time.Time) (reconcile.Result, error) {
	w := reconcile.NewWork("endpoints", v, now)
	ref := object.Ref{Kind: object.KindEndpoints, Namespace: key.Namespace, Name: key.Name}
	have, exists := state.Find[*object.Endpoints](v, ref)
	svc, ok := state.Find[*object.Service](v, key)
	if ok {
		svc = traffic.Upcoming(svc)
	}
	if !ok || svc.Spec.Type == "external" {
		if exists && have.Owner == key {
			what := "is gone"
			if ok {
				what = "is external now"
			}
			w.SetReason("service %s %s", key.Name, what)
			w.Changes.Delete(have)
		}
		return w.Finish()
	}
	if exists {
		if next := have.ChangedAt.Add(endpointsPause(v, have)); !now.Before(have.ChangedAt) && now.Before(next) {
			return reconcile.Result{Wake: next}, nil
		}
	}
	want := &object.Endpoints{Meta: object.Meta{Kind: object.KindEndpoints, Namespace: key.Namespace, Name: key.Name, Labels: svc.Labels, Stack: svc.Stack, Owner: key}}
	split := map[object.Ref]int{} // weights of the canaries' replica sets
	if len(svc.Spec.Shares) == 0 && !svc.Spec.Preview {
		split = canaryWeights(v, svc)
	}
	want.Spec.Shares = endpointShares(split)
	targets := traffic.Targets(v, svc)
	hasRole := traffic.RoleFilter(v, svc)
	for p := range traffic.Backends(v, svc) {
		at := servingStateOf(p)
		if at == (servingState{}) || svc.Spec.Preview && !isNewestVersion(v, p) {
			continue
		}
		e := object.Endpoint{Pod: p.Name, Node: at.node, Address: at.address, Share: shareOf(svc, split, p), Ports: targets(p), AllPorts: traffic.ReceivesAllPorts(v, svc, p)}
		e.Hostname = hostnameIn(v, svc, p)
		switch {
		case at.lost:
			if exists && hasRole(p) && servedUntilLost(have, p.Name) {
				e.Lost = true
				want.Spec.NotReady = append(want.Spec.NotReady, e)
			}
		case hasRole(p) && traffic.ServesUntilItEnds(svc, p):
			want.Spec.Ready = append(want.Spec.Ready, e)
		case at.leaving:
			want.Spec.Leaving = append(want.Spec.Leaving, e)
		case !hasRole(p):
			want.Spec.NotReady = append(want.Spec.NotReady, e)
		case at.down && (at.ready || svc.ForwardsAllPorts()): // include_unready alone keeps such a pod
			want.Spec.NotReady = append(want.Spec.NotReady, e)
		case at.ready, svc.Spec.IncludeUnready && !at.ending:
			e.Unready = !at.ready
			want.Spec.Ready = append(want.Spec.Ready, e)
		default:
			want.Spec.NotReady = append(want.Spec.NotReady, e)
		}
	}
	w.SetReason("pods of service %s", key.Name)
	if !exists {
		w.Changes.Create(want)
		return w.Finish()
	}
	want.Spec.LastRemoval = have.Spec.LastRemoval
	if !reflect.DeepEqual(have.Spec, want.Spec) || have.Stack != want.Stack || have.Owner != want.Owner || !maps.Equal(have.Labels, want.Labels) {
		if want.Spec.LastRemoval = cmp.Or(have.Spec.LastRemoval, have.Version); want.Spec.Lacks(&have.Spec) {
			want.Spec.LastRemoval = 0
		}
		w.Changes.Update(have, want)
	}
	return w.Finish()
}

// endpointsPause returns how long changes are collected after a write of a service's endpoints. Each write
// stores all endpoints, goes to all nodes and may be acknowledged by each, so the pause grows with both
// numbers. Below a hundred of each there is none.
func endpointsPause(v *state.Snapshot, e *object.Endpoints) time.Duration {
	n := max(v.Count(object.KindNode), len(e.Spec.Ready)+len(e.Spec.NotReady)+len(e.Spec.Leaving))
	return min(time.Duration(n/100)*10*time.Millisecond, 200*time.Millisecond)
}

// canaryState has everything about a deployment that endpoints depend on: its newest version, the
// one that was stable last, and the canary with its share of the connections.
type canaryState struct {
	newest, proven, canary string
	weight, replaced       int
}

// canaryStateOf returns the zero value for nil.
func canaryStateOf(d *object.Deployment) canaryState {
	if d == nil {
		return canaryState{}
	}
	s := canaryState{newest: d.Status.Set}
	if c := d.Status.Canary; c != nil && (d.Spec.Update.Strategy != "rolling" || c.Set != d.Status.Set) {
		s.proven, s.canary, s.weight = d.Status.Proven, c.Set, c.Weight
		for _, weight := range c.Replaced {
			s.replaced += weight
		}
	}
	return s
}

// canaryWeights returns the percentages of the canaries behind a service, by replica set.
func canaryWeights(v *state.Snapshot, svc *object.Service) map[object.Ref]int {
	out, seen := map[object.Ref]int{}, map[object.Ref]bool{}
	for p := range traffic.Backends(v, svc) {
		if seen[p.Owner] || p.Owner.Kind != object.KindReplicaSet {
			continue
		}
		seen[p.Owner] = true
		if d, ok := state.Find[*object.Deployment](v, v.WorkloadOf(p)); ok {
			if weight, weighed := traffic.Weight(d, p.Owner.Name); weighed {
				out[p.Owner] = weight
			}
		}
	}
	return out
}

// isNewestVersion reports whether a pod is of the newest version of its deployment. It returns true
// for pods without one.
func isNewestVersion(v *state.Snapshot, p *object.Pod) bool {
	d, ok := state.Find[*object.Deployment](v, v.WorkloadOf(p))
	return !ok || p.ForCheck() || d.Status.Set == "" || d.Status.Set == p.Owner.Name
}

// stableShare is the share of all pods that belong to no canary.
const stableShare = "stable"

// endpointShares gives the canaries their weights and the rest to all other pods. It returns nil
// without a canary.
func endpointShares(weight map[object.Ref]int) []object.EndpointShare {
	if len(weight) == 0 {
		return nil
	}
	rest := 100
	var out []object.EndpointShare
	for _, r := range slices.SortedFunc(maps.Keys(weight), object.Ref.Compare) {
		out = append(out, object.EndpointShare{Name: r.Name, Weight: weight[r]})
		rest -= weight[r]
	}
	return append(out, object.EndpointShare{Name: stableShare, Weight: max(rest, 0)})
}

// shareOf returns the share that a pod belongs to: the canary's or that of all others, or without a
// canary the first of the service's shares that selects it, or "".
func shareOf(svc *object.Service, split map[object.Ref]int, p *object.Pod) string {
	if len(split) > 0 {
		if _, ok := split[p.Owner]; ok {
			return p.Owner.Name
		}
		return stableShare
	}
	return traffic.ShareOf(svc, p).Name
}

// hostnameIn returns the name of a pod below a service if that is not the pod's own name, or else "".
func hostnameIn(v *state.Snapshot, svc *object.Service, p *object.Pod) string {
	if svc.Spec.Type != "headless" {
		return ""
	}
	if t := v.Template(p); t != nil && t.Subdomain == svc.Name && p.Hostname(t) != p.Name {
		return p.Hostname(t)
	}
	return ""
}
