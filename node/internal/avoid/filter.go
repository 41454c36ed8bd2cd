package avoid

import (
	"slices"
	"strings"

	"github.com/berthdev/berth/cluster/object"
)

// filter chooses the endpoints that a node uses. Its methods are pure functions.
type filter struct {
	view      *object.NetworkView
	self      string
	paths     Paths
	standings map[string]standing
}

// endpoints returns e itself, or a copy in which endpoints have moved between Ready and NotReady. None is dropped, so
// the DNS names of single pods keep resolving.
func (f *filter) endpoints(e *object.Endpoints) *object.Endpoints {
	suspected := len(f.standings) > 0 && slices.ContainsFunc(e.Spec.Ready, func(x object.Endpoint) bool { return f.standings[x.Node] != working })
	if !suspected && !slices.ContainsFunc(e.Spec.NotReady, f.lostButReachable) {
		return e
	}
	weighted := f.weighted(e)
	best := map[offer]standing{}
	served := false
	for _, x := range e.Spec.Ready {
		if !weighted(x) {
			continue
		}
		served = served || !x.Unready
		for _, o := range offers(x) {
			if s, ok := best[o]; !ok || f.standings[x.Node] < s {
				best[o] = f.standings[x.Node]
			}
		}
	}
	needed, avoided := partition(e.Spec.Ready, func(x object.Endpoint) bool {
		return slices.ContainsFunc(offers(x), func(o offer) bool {
			s, ok := best[o]
			return !ok || f.standings[x.Node] <= s
		})
	})
	revived, unready := partition(e.Spec.NotReady, func(x object.Endpoint) bool { return !served && f.lostButReachable(x) })
	if len(avoided) == 0 && len(revived) == 0 {
		return e
	}
	out := *e
	out.Spec.Ready, out.Spec.NotReady = merge(needed, revived), merge(unready, avoided)
	return &out
}

// offer is something that clients get from an endpoint. An endpoint is avoided only if nodes with a better standing
// make all of its offers.
type offer struct {
	port     string // empty for the pod's address in DNS
	allPorts bool
	ready    bool // it is not merely listed because of include_unready
}

func offers(x object.Endpoint) []offer {
	all := []offer{{}}
	if x.AllPorts {
		all = append(all, offer{allPorts: true})
	}
	for port := range x.Ports {
		all = append(all, offer{port: port})
	}
	if !x.Unready {
		for _, o := range all {
			o.ready = true
			all = append(all, o)
		}
	}
	return all
}

// weighted returns a test for whether an endpoint's share gets any traffic.
func (f *filter) weighted(e *object.Endpoints) func(object.Endpoint) bool {
	var spec object.ServiceSpec
	if s, ok := find(f.view.Services, serviceOf(e)); ok {
		spec = s.Spec
	}
	shares := spec.SharesIn(e)
	return func(x object.Endpoint) bool {
		return len(shares) == 0 || slices.ContainsFunc(shares, func(s object.ServiceShare) bool { return s.Name == x.Share && s.Weight > 0 })
	}
}

// lostButReachable does not depend on the node's condition, because a node returns a moment before its pods.
func (f *filter) lostButReachable(x object.Endpoint) bool {
	if !x.Lost {
		return false
	}
	_, exists := find(f.view.Nodes, object.Ref{Kind: object.KindNode, Name: x.Node})
	return x.Node == f.self || exists && f.paths.Tested && !has(f.paths.Unreachable, x.Node)
}

// stranded reports whether a service has ready endpoints, but only on unreachable nodes.
func (f *filter) stranded(e *object.Endpoints) bool {
	inReach := func(x object.Endpoint) bool { return f.standings[x.Node] != unreachable }
	return len(e.Spec.Ready) > 0 && !slices.ContainsFunc(e.Spec.Ready, inReach)
}

func serviceOf(e *object.Endpoints) object.Ref {
	return object.Ref{Kind: object.KindService, Namespace: e.Namespace, Name: e.Name}
}

func find[T object.Object](sorted []T, ref object.Ref) (found T, ok bool) {
	i, ok := slices.BinarySearchFunc(sorted, ref, func(x T, r object.Ref) int { return x.Ref().Compare(r) })
	if ok {
		found = sorted[i]
	}
	return found, ok
}

func partition(list []object.Endpoint, matches func(object.Endpoint) bool) (matching, others []object.Endpoint) {
	for _, x := range list {
		if matches(x) {
			matching = append(matching, x)
		} else {
			others = append(others, x)
		}
	}
	return matching, others
}

// merge returns the endpoints of two lists, ordered by pod name.
func merge(a, b []object.Endpoint) []object.Endpoint {
	all := slices.Concat(a, b)
	slices.SortFunc(all, func(x, y object.Endpoint) int { return strings.Compare(x.Pod, y.Pod) })
	return all
}
