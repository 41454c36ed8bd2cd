package forecast

import (
	"slices"

	"github.com/berthdev/berth/cluster/controller"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
	"github.com/berthdev/berth/planner/internal/overlay"
)

// closedPorts returns the port numbers that a plan closes to the clients of services although their pods stay ready,
// by the names of the services after the plan.
func closedPorts(v *state.Snapshot, p *object.Plan) map[object.Ref][]int {
	if v.Count(object.KindService) == 0 {
		return nil
	}
	affected, renamed := map[object.Ref]bool{}, map[object.Ref]object.Ref{}
	for i := range p.Changes {
		c := &p.Changes[i]
		if c.Before.IsZero() || c.After.IsZero() {
			continue
		}
		ref := c.Ref
		if c.Moved() {
			ref, renamed[c.From] = c.From, c.Ref
		}
		if ref.Kind == object.KindService {
			affected[ref] = true
		} else if was, is := object.TemplateOf(c.Before.Object), object.TemplateOf(c.After.Object); was != nil && is != nil && !slices.Equal(was.PortsOf(), is.PortsOf()) {
			for s := range v.ServicesFor(ref.Namespace, controller.PodLabels(c.Before.Object)) {
				affected[s.Ref()] = true
			}
		}
	}
	if len(affected) == 0 {
		return nil
	}
	planned, closed := overlay.Of(v, p), map[object.Ref][]int{}
	after := func(r object.Ref) object.Object {
		if name, ok := renamed[r]; ok {
			r = name
		}
		return v.WithTemplate(planned.Get(r))
	}
	for ref := range affected {
		o, _ := v.Get(ref)
		was, existed := o.(*object.Service)
		is, stays := after(ref).(*object.Service)
		if !existed || !stays {
			continue
		}
		closed[is.Ref()] = is.UntranslatedPorts(was)
		for pod := range v.PodsWith(was.Namespace, was.Spec.Selector) {
			if w := after(v.WorkloadOf(pod)); w != nil && isServing(pod) && object.HasLabels(controller.PodLabels(w), is.Spec.Selector) {
				closed[is.Ref()] = append(closed[is.Ref()], missedPorts(was, is, v.Template(pod), object.TemplateOf(w))...)
			}
		}
	}
	return closed
}

// missedPorts returns the ports of a service that have led to a declared port of some pods, and lead to none of those
// that their successors declare. Nothing is known of pods that declare no ports.
func missedPorts(was, is *object.Service, old, next *object.PodTemplate) (numbers []int) {
	if old == nil || next == nil || len(next.PortsOf()) == 0 {
		return nil
	}
	reaches := func(port object.ServicePort, t *object.PodTemplate) bool {
		return slices.ContainsFunc(t.PortsOf(), func(c object.ContainerPort) bool { return c.Port == controller.TargetPort(port, t) })
	}
	if was.Spec.AllPorts && !is.Spec.AllPorts && is.Spec.Virtual() {
		for _, c := range next.PortsOf() {
			if !slices.ContainsFunc(is.Spec.Ports, func(x object.ServicePort) bool { return x.Port == c.Port }) && reaches(object.ServicePort{Port: c.Port}, old) {
				numbers = append(numbers, c.Port)
			}
		}
	}
	for _, port := range is.Spec.Ports {
		reached := func(x object.ServicePort) bool { return x.Name == port.Name && reaches(x, old) }
		if !reaches(port, next) && slices.ContainsFunc(was.Spec.Ports, reached) {
			numbers = append(numbers, port.Port)
		}
	}
	return numbers
}
