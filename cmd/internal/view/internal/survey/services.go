package survey

import (
	"slices"

	"github.com/berthdev/berth/cluster/object"
)

// Unserved returns the services without ready pods, by the workloads that they select.
func (x *Survey) Unserved() map[object.Ref][]*object.Service {
	if x.dark != nil {
		return x.dark
	}
	x.dark = map[object.Ref][]*object.Service{}
	for _, o := range x.all {
		s, ok := o.(*object.Service)
		if !ok || len(s.Spec.Selector) == 0 || s.Spec.Preview {
			continue
		}
		e, ok := x.ByRef[object.Ref{Kind: object.KindEndpoints, Namespace: s.Namespace, Name: s.Name}].(*object.Endpoints)
		if !ok || len(e.Spec.Ready) > 0 {
			continue
		}
		for of, pods := range x.Pods {
			if of.Namespace == s.Namespace && selects(s, pods) {
				x.dark[of] = append(x.dark[of], s)
			}
		}
	}
	return x.dark
}

// selects reports whether a service selects a pod of a workload that is not stopping. It checks one
// pod of each set, since those have the same labels.
func selects(s *object.Service, pods []*object.Pod) bool {
	var seen object.Ref
	return slices.ContainsFunc(pods, func(p *object.Pod) bool {
		if p.Spec.Stop || p.ForCheck() || p.Owner == seen && !seen.IsZero() {
			return false
		}
		seen = p.Owner
		return object.HasLabels(p.Labels, s.Spec.Selector)
	})
}

// Behind returns the workloads that have pods in a service, ready or not.
func (x *Survey) Behind(namespace, service string) (workloads []object.Ref) {
	e, ok := x.ByRef[object.Ref{Kind: object.KindEndpoints, Namespace: namespace, Name: service}].(*object.Endpoints)
	if !ok {
		return nil
	}
	for _, at := range slices.Concat(e.Spec.Ready, e.Spec.NotReady) {
		if p, ok := x.ByRef[object.Ref{Kind: object.KindPod, Namespace: namespace, Name: at.Pod}].(*object.Pod); ok {
			workloads = append(workloads, x.Workload(p))
		}
	}
	return slices.Compact(workloads)
}

// Backends returns the sorted workloads to which an ingress leads.
func (x *Survey) Backends(in *object.Ingress) (workloads []object.Ref) {
	for _, d := range in.Destinations() {
		workloads = append(workloads, x.Behind(d.Service.Namespace, d.Service.Name)...)
		for of, services := range x.Unserved() {
			if slices.ContainsFunc(services, func(s *object.Service) bool { return s.Ref() == d.Service }) {
				workloads = append(workloads, of)
			}
		}
	}
	slices.SortFunc(workloads, object.Ref.Compare)
	return slices.Compact(workloads)
}
