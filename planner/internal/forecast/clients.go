package forecast

import (
	"cmp"
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/berthdev/berth/cluster/controller"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// clientLog records what the clients of services and ingresses see during a simulation.
type clientLog struct {
	before   *state.Snapshot
	final    map[object.Ref]object.Ref // the names of services and ingresses after the plan; zero for deleted ones
	first    map[object.Ref]object.Ref // the names of the renamed ones before it
	entries  map[entryKey]*entry
	serving  map[object.Ref]object.Availability // by workload: the lowest number of pods that receive traffic
	starting map[object.Ref]bool                // services that lose a pod which was about to serve
	withRole map[object.Ref]bool                // services that the plan changes, and that have a role before or after it
}

// entryKey is a service or a route of an ingress, by its name after the plan.
type entryKey struct {
	ref   object.Ref
	route string
}

type entry struct {
	worked bool        // before the plan
	served bool        // at some time since
	gap    *object.Gap // Lasting while it is down
	since  time.Duration
}

// condition is what the clients of a service or route get. A higher value is better.
type condition int

const (
	down      condition = iota
	switching           // they wait for the successor of a primary
	up
)

// conditionOf returns the condition of a service, at the named port if there is a name.
func conditionOf(v *state.Snapshot, s *object.Service, port string) condition {
	switch {
	case controller.Serves(v, s, port):
		return up
	case awaitsSuccessor(v, s):
		return switching
	}
	return down
}

func newClientLog(v *state.Snapshot, p *object.Plan) *clientLog {
	l := &clientLog{before: v, starting: map[object.Ref]bool{}, final: map[object.Ref]object.Ref{}, first: map[object.Ref]object.Ref{}, entries: map[entryKey]*entry{}, serving: map[object.Ref]object.Availability{}}
	l.withRole = map[object.Ref]bool{}
	for i := range p.Changes {
		if c := &p.Changes[i]; hasRole(c.Before.Object) || hasRole(c.After.Object) {
			l.withRole[c.Ref] = true
		}
		if c := &p.Changes[i]; c.Moved() {
			l.final[c.From], l.first[c.Ref] = c.Ref, c.From
		} else if c.After.IsZero() {
			l.final[c.Ref] = object.Ref{}
		}
	}
	for service, ports := range closedPorts(v, p) {
		for _, port := range ports {
			route := "port " + strconv.Itoa(port)
			l.entries[entryKey{service, route}] = &entry{gap: &object.Gap{Ref: service, Route: route, Lasting: true}}
		}
	}
	return l
}

func hasRole(o object.Object) bool {
	s, ok := o.(*object.Service)
	return ok && s.Spec.Role != ""
}

// nameAfter returns the name of an object after the plan, and false if the plan deletes it.
func (l *clientLog) nameAfter(r object.Ref) (object.Ref, bool) {
	if name, changed := l.final[r]; changed {
		return name, !name.IsZero()
	}
	return r, true
}

// record looks at the services and routes that a write in the plan's scope may have affected.
func (l *clientLog) record(v *state.Snapshot, events []state.Event, inScope func(object.Object) bool, at time.Duration) {
	if l.before.Count(object.KindService) == 0 {
		return
	}
	affected, namespaces := map[*object.Service]map[object.Ref]bool{}, map[string]bool{}
	add := func(s *object.Service, workload object.Ref) {
		if affected[s] == nil {
			affected[s] = map[object.Ref]bool{}
		}
		affected[s][workload] = true
	}
	for i := range events {
		e := &events[i]
		was, _ := e.Before.(*object.Pod)
		is, _ := e.After.(*object.Pod)
		d, _ := e.After.(*object.Deployment)
		switch o := cmp.Or(e.Before, e.After); {
		case e.Ref.Kind == object.KindIngress, e.Ref.Kind == object.KindService:
			namespaces[e.Ref.Namespace] = namespaces[e.Ref.Namespace] || inScope(o)
			if s, ok := state.Find[*object.Service](v, e.Ref); ok && inScope(o) {
				add(s, object.Ref{})
				for p := range v.PodsWith(s.Namespace, o.(*object.Service).Spec.Selector) {
					add(s, v.WorkloadOf(p))
				}
			}
		case l.isStarting(was) && (is == nil || is.Spec.Stop) && inScope(o): // it may serve by the time of the apply
			for s := range v.ServicesFor(e.Ref.Namespace, was.Labels) {
				l.starting[s.Ref()] = true
				add(s, v.WorkloadOf(o))
			}
		case isServing(was) != isServing(is), isPrimary(was) != isPrimary(is), d != nil && d.Status.Canary != nil, isServing(is) && !maps.Equal(was.Labels, is.Labels):
			for s := range v.ServicesFor(e.Ref.Namespace, controller.PodLabels(o)) {
				if inScope(o) {
					add(s, v.WorkloadOf(o))
				}
			}
		}
	}
	for s, workloads := range affected {
		name, stays := l.nameAfter(s.Ref())
		namespaces[s.Namespace] = true
		if !stays || s.Spec.Preview {
			continue
		}
		now := conditionOf(v, s, "")
		if !l.note(entryKey{ref: name}, now, at) {
			continue
		}
		lacksPrimary := s.Spec.Role == object.ServiceRolePrimary && now == down
		if (hasRole(s) || l.withRole[name]) && !lacksPrimary {
			continue // it leaves out ready pods on purpose
		}
		for w := range workloads {
			x := object.Availability{Service: name, At: object.Duration(at)}
			if now == up {
				x.Ready = controller.Receiving(v, w, object.Ref{})
			}
			w, _ = l.nameAfter(w)
			if was, ok := l.serving[w]; !ok || cmp.Or(x.Ready-was.Ready, name.Compare(was.Service)) < 0 {
				l.serving[w] = x
			}
		}
	}
	for namespace, affected := range namespaces {
		for in := range state.All[*object.Ingress](v, object.KindIngress, state.InNamespace(namespace)) {
			if name, stays := l.nameAfter(in.Ref()); stays && affected {
				for route, now := range routesOf(v, in) {
					key := entryKey{name, route}
					if l.entries[key] == nil {
						l.entries[key] = &entry{worked: l.routeWorked(in, route)}
					}
					l.note(key, now, at)
				}
			}
		}
	}
}

// isStarting reports whether a pod from before the plan has yet to become ready, and has not failed.
func (l *clientLog) isStarting(p *object.Pod) bool {
	if p == nil || p.Created > l.before.Index() || p.Status.Ready || p.Spec.Stop || p.Terminal() {
		return false
	}
	_, failing := p.Failing()
	return !failing
}

// routesOf returns the condition of each path and port of an ingress.
func routesOf(v *state.Snapshot, in *object.Ingress) map[string]condition {
	routes := map[string]condition{}
	for i := range in.Spec.Paths {
		if p := &in.Spec.Paths[i]; p.Response != nil || p.Redirect != nil {
			routes["path["+strconv.Quote(p.Path)+"]"] = up
		}
	}
	for _, to := range in.Destinations() {
		route, now := to.Route(), down
		s, _ := state.Find[*object.Service](v, to.Service)
		for o := range v.InTransition() {
			if x, ok := o.(*object.Service); s != nil {
				break
			} else if ok && x.Namespace == in.Namespace && x.HasVersionNamed(to.Service.Name) {
				s = x
			}
		}
		if s != nil {
			if port, err := to.FindOpenPort(s); err == nil {
				now = conditionOf(v, s, port.Name)
			}
		}
		routes[route] = max(routes[route], now)
	}
	return routes
}

// routeWorked reports whether a route had a pod before the plan, in the same ingress or in another one for its host.
func (l *clientLog) routeWorked(in *object.Ingress, route string) bool {
	if was, ok := state.Find[*object.Ingress](l.before, cmp.Or(l.first[in.Ref()], in.Ref())); ok {
		if then, had := routesOf(l.before, was)[route]; had {
			return then == up
		}
	}
	for was := range state.All[*object.Ingress](l.before, object.KindIngress) {
		if was.Spec.Host == in.Spec.Host && routesOf(l.before, was)[route] == up {
			return true
		}
	}
	return false
}

// note records whether a service or route has a pod, and reports whether it had one before the plan.
func (l *clientLog) note(key entryKey, now condition, at time.Duration) bool {
	served := now == up
	e := l.entries[key]
	if e == nil {
		s, ok := state.Find[*object.Service](l.before, cmp.Or(l.first[key.ref], key.ref))
		e = &entry{worked: ok && controller.Serves(l.before, s, "")}
		l.entries[key] = e
	}
	e.served = e.served || served
	if e.gap == nil && (e.worked || e.served || l.starting[key.ref]) && !served {
		e.gap = &object.Gap{Ref: key.ref, Route: key.route, At: object.Duration(at), Switchover: true}
	}
	if e.gap != nil {
		at = max(at, e.since) // the end of a revision may precede what was recorded, such as an election
		if e.gap.Lasting {
			e.gap.For += object.Duration(at - e.since)
		}
		e.gap.Lasting, e.since = !served, at
		e.gap.Switchover = e.gap.Switchover && now != down
	}
	return e.worked
}

// endTransitions records the services that have pods at the end of a forecast only through their former versions.
func (l *clientLog) endTransitions(after *state.Snapshot, at time.Duration) {
	for o := range after.InTransition() {
		s, ok := o.(*object.Service)
		if !ok || l.entries[entryKey{ref: s.Ref()}] == nil || controller.Serves(after, &object.Service{Meta: s.Meta, Spec: s.Spec}, "") {
			continue
		}
		l.note(entryKey{ref: s.Ref()}, down, at)
		for w, x := range l.serving {
			if x.Service == s.Ref() {
				l.serving[w] = object.Availability{Service: s.Ref(), At: object.Duration(at)}
			}
		}
	}
}

// addTo adds the gaps to a forecast, and the pods that receive no traffic to its availability.
func (l *clientLog) addTo(after *state.Snapshot, f *object.Forecast) {
	if f.Outcome == OutcomeHealthy {
		l.endTransitions(after, f.Duration.D())
	}
	for key, e := range l.entries {
		if e.gap == nil {
			continue
		}
		if e.gap.Lasting {
			l.note(key, down, f.Duration.D())
		}
		f.Gaps = append(f.Gaps, *e.gap)
	}
	addHolds(l.before, after, f.Gaps)
	f.Gaps = append(f.Gaps, ingressNodeGaps(l.before, after)...)
	slices.SortFunc(f.Gaps, func(a, b object.Gap) int { return cmp.Or(a.Ref.Compare(b.Ref), cmp.Compare(a.Route, b.Route)) })
	for i := range f.Lowest {
		if a := &f.Lowest[i]; !l.serving[a.Workload].Service.IsZero() {
			a.Service, a.Unserved = l.serving[a.Workload].Service, max(0, a.Ready-l.serving[a.Workload].Ready)
			delete(l.serving, a.Workload)
		}
	}
	for ref, x := range l.serving { // workloads that keep their pods, and lose their traffic
		if w, ok := state.Find[object.Workload](l.before, ref); ok && x.Ready == 0 {
			if want, have := w.Pods(); have.Ready > 0 && controller.Receiving(after, ref, object.Ref{}) > 0 {
				f.Lowest = append(f.Lowest, object.Availability{Workload: ref, Ready: have.Ready, Want: want, At: x.At, Service: x.Service, Unserved: have.Ready})
			}
		}
	}
	slices.SortFunc(f.Lowest, func(x, y object.Availability) int { return x.Workload.Compare(y.Workload) })
}
