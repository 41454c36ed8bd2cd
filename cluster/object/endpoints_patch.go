package object

import (
	"cmp"
	"maps"
	"reflect"
	"slices"
	"strings"
	"time"
)

// WatchPatch is the operation of a line that has an EndpointsPatch instead of the whole object. Only a watch
// with the parameter network=true gets it.
const WatchPatch WatchOp = "patch"

// EndpointsPatch is the difference between two versions of an Endpoints object.
type EndpointsPatch struct {
	Base        uint64          `json:"base"` // the version that it applies to
	Version     uint64          `json:"version"`
	ChangedAt   time.Time       `json:"changed_at,omitzero"`
	Shares      []EndpointShare `json:"shares,omitempty"`
	LastRemoval uint64          `json:"last_removal,omitempty"`

	// Ports are those of the added endpoints, which do not repeat them.
	Ports    map[string]int `json:"ports,omitempty"`
	Ready    EndpointsAdded `json:"ready,omitzero"`
	NotReady EndpointsAdded `json:"not_ready,omitzero"`
	Leaving  EndpointsAdded `json:"leaving,omitzero"`
	Removed  []string       `json:"removed,omitempty"` // the pods that are in no list any more
}

// EndpointsAdded are the endpoints that enter one list of an EndpointsSpec, and thereby leave the others.
type EndpointsAdded struct {
	Moved []string   `json:"moved,omitempty"` // the pods whose endpoints are otherwise unchanged
	Added []Endpoint `json:"added,omitempty"` // new or changed endpoints
}

func (s *EndpointsSpec) lists() [3]*[]Endpoint {
	return [...]*[]Endpoint{&s.Ready, &s.NotReady, &s.Leaving}
}

func (p *EndpointsPatch) lists() [3]*EndpointsAdded {
	return [...]*EndpointsAdded{&p.Ready, &p.NotReady, &p.Leaving}
}

// find returns the endpoint of a pod and the number of its list, or nil.
func (s *EndpointsSpec) find(pod string) (*Endpoint, int) {
	for i, list := range s.lists() {
		if at, ok := slices.BinarySearchFunc(*list, pod, func(e Endpoint, pod string) int { return strings.Compare(e.Pod, pod) }); ok {
			return &(*list)[at], i
		}
	}
	return nil, 0
}

// Serves reports whether new connections may go to a pod at an address.
func (s *EndpointsSpec) Serves(pod, address string) bool {
	e, list := s.find(pod)
	return e != nil && list == 0 && e.Address == address
}

// Lacks reports whether an endpoint that was ready before no longer is.
func (s *EndpointsSpec) Lacks(before *EndpointsSpec) bool {
	return slices.ContainsFunc(before.Ready, func(e Endpoint) bool { return !s.Serves(e.Pod, e.Address) })
}

func (e Endpoint) equal(x Endpoint) bool {
	return e.Pod == x.Pod && e.Node == x.Node && e.Address == x.Address && e.Share == x.Share &&
		e.Unready == x.Unready && e.Lost == x.Lost && e.AllPorts == x.AllPorts && maps.Equal(e.Ports, x.Ports)
}

// DiffEndpoints returns the patch that turns one version of an object into a later one, or nil if no patch
// can, for example because the labels differ.
func DiffEndpoints(before, after *Endpoints) *EndpointsPatch {
	p := &EndpointsPatch{Base: before.Version, Version: after.Version, ChangedAt: after.ChangedAt, Shares: after.Spec.Shares, LastRemoval: after.Spec.LastRemoval}
	for i, list := range after.Spec.lists() {
		to := p.lists()[i]
		for _, e := range *list {
			switch was, in := before.Spec.find(e.Pod); {
			case was == nil || !was.equal(e):
				if p.Ports == nil {
					p.Ports = e.Ports
				}
				if maps.Equal(e.Ports, p.Ports) {
					e.Ports = nil
				}
				to.Added = append(to.Added, e)
			case in != i:
				to.Moved = append(to.Moved, e.Pod)
			}
		}
	}
	for _, list := range before.Spec.lists() {
		for _, e := range *list {
			if is, _ := after.Spec.find(e.Pod); is == nil {
				p.Removed = append(p.Removed, e.Pod)
			}
		}
	}
	if got := p.Apply(before); got == nil || !reflect.DeepEqual(got.Meta, after.Meta) || !got.Spec.sameEndpoints(&after.Spec) {
		return nil
	}
	return p
}

func (s *EndpointsSpec) sameEndpoints(x *EndpointsSpec) bool {
	return slices.EqualFunc(s.Ready, x.Ready, Endpoint.equal) && slices.EqualFunc(s.NotReady, x.NotReady, Endpoint.equal) && slices.EqualFunc(s.Leaving, x.Leaving, Endpoint.equal)
}

// Apply returns the version that results from the patch, or nil if the patch is not meant for this one.
func (p *EndpointsPatch) Apply(before *Endpoints) *Endpoints {
	if before == nil || before.Version != p.Base || p.Version <= p.Base {
		return nil
	}
	after := &Endpoints{Meta: before.Meta, Spec: EndpointsSpec{Shares: p.Shares, LastRemoval: p.LastRemoval}}
	after.Version, after.ChangedAt = p.Version, p.ChangedAt
	gone := map[string]bool{} // from the list that has them
	for _, pod := range p.Removed {
		gone[pod] = true
	}
	for i, to := range after.Spec.lists() {
		for _, pod := range p.lists()[i].Moved {
			e, _ := before.Spec.find(pod)
			if e == nil {
				return nil
			}
			*to, gone[pod] = append(*to, *e), true
		}
		for _, e := range p.lists()[i].Added {
			if e.Ports == nil {
				e.Ports = p.Ports
			}
			*to, gone[e.Pod] = append(*to, e), true
		}
	}
	for i, to := range after.Spec.lists() {
		for _, e := range *before.Spec.lists()[i] {
			if !gone[e.Pod] {
				*to = append(*to, e)
			}
		}
		slices.SortFunc(*to, func(a, b Endpoint) int { return cmp.Compare(a.Pod, b.Pod) })
	}
	return after
}
