package traffic

import (
	"cmp"
	"iter"
	"maps"
	"reflect"
	"slices"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// Backends yields the pods behind a service, ready or not, ordered by name.
func Backends(v *state.Snapshot, s *object.Service) iter.Seq[*object.Pod] {
	own, versions := v.PodsWith(s.Namespace, s.Spec.Selector), versionsOf(s)
	if len(versions) == 0 {
		return own
	}
	pods := slices.Collect(own)
	served := slices.ContainsFunc(pods, isReady)
	for _, x := range versions {
		if (x.Active || x.Standby && !served) && !maps.Equal(x.Selector, s.Spec.Selector) {
			pods = slices.AppendSeq(pods, v.PodsWith(s.Namespace, x.Selector))
		}
	}
	slices.SortFunc(pods, func(a, b *object.Pod) int { return cmp.Compare(a.Name, b.Name) })
	return slices.Values(slices.Compact(pods))
}

// Upcoming returns an external service with the selector and ports that a release is about to give it, so that its
// endpoints exist by then. It returns other services as they are.
func Upcoming(s *object.Service) *object.Service {
	n := len(s.Status.Versions)
	if s.Spec.Type != "external" || n == 0 || len(s.Status.Versions[n-1].Selector) == 0 {
		return s
	}
	next := *s
	next.Spec = object.ServiceSpec{Selector: s.Status.Versions[n-1].Selector, Ports: s.Status.Versions[n-1].Ports, Role: s.Status.Versions[n-1].Role}
	return &next
}

func isReady(p *object.Pod) bool { return p.Status.Ready && !p.Spec.Stop && !p.Terminal() }

// versionsOf returns the versions of a service in transition. A change by hand overrides them.
func versionsOf(s *object.Service) []object.ServiceVersion {
	if slices.ContainsFunc(s.Status.Versions, func(x object.ServiceVersion) bool { return leadsAlike(x, s) }) {
		return s.Status.Versions
	}
	return nil
}

// leadsAlike reports whether a version has the selector and the ports of a service.
func leadsAlike(x object.ServiceVersion, s *object.Service) bool {
	return maps.Equal(x.Selector, s.Spec.Selector) && slices.Equal(x.Ports, s.Spec.Ports)
}

// Targets returns a function for the ports of a backend, by the names of the service's ports in all its versions.
// A port that the pod does not have is left out.
func Targets(v *state.Snapshot, s *object.Service) func(*object.Pod) map[string]int {
	ports, born := slices.Clip(s.OpenPorts()), map[string]*object.Pod{} // the oldest pod of each template
	for _, x := range s.Status.Versions {
		for _, p := range x.Ports { // nodes get the service and its endpoints one after the other
			numbered := p
			numbered.Name = object.NodePortClaim(p.Protocol, p.Port)
			ports = append(ports, p, numbered)
		}
	}
	if len(s.Status.Versions) > 0 {
		for p := range Backends(v, s) {
			if first := born[p.Spec.Template]; first == nil || p.Created < first.Created {
				born[p.Spec.Template] = p
			}
		}
	}
	since := make(map[string]uint64, len(born))
	for template, p := range born {
		since[template] = desiredAt(v, p)
	}
	return func(p *object.Pod) map[string]int {
		if len(ports) == 0 {
			return nil
		}
		t, out := v.Template(p), make(map[string]int, len(ports))
		own := portsFor(s, p, t, since[p.Spec.Template])
		for _, port := range ports {
			if n := TargetPort(counterpart(s, own, port), t); n != 0 && out[port.Name] == 0 {
				out[port.Name] = n
			}
		}
		return out
	}
}

// ReceivesAllPorts reports whether a backend receives the ports that a service does not declare. A pod on the node's
// network does not, because those ports belong to other programs of the node.
func ReceivesAllPorts(v *state.Snapshot, s *object.Service, p *object.Pod) bool {
	return s.ForwardsAllPorts() && v.Template(p) != nil && !v.Template(p).HostNetwork
}

// desiredAt returns an index at which the version of a pod was desired. Its creation does not always show that, because
// a pod that is lost during a release is replaced by one of the same version.
func desiredAt(v *state.Snapshot, p *object.Pod) uint64 {
	w, ok := state.Find[object.Workload](v, v.WorkloadOf(p))
	t := v.Template(p)
	if !ok || t == nil || !w.Ref().Kind.Rolls() {
		return p.Created
	}
	recent := v.RevisionsSinceHealthy(w.Head().Stack)
	if newest, ok := v.NewestRevision(w.Head().Stack); ok && len(recent) == 0 { // a transition outlasts its release
		recent = append(recent, newest)
	}
	var written uint64 // the last of these that has changed the workload
	first := p.Created
	for _, r := range recent {
		if first = min(first, r.Created); slices.Contains(r.Status.Opened, w.Ref()) {
			written = max(written, r.Created)
		}
	}
	switch declared := w.Template(); {
	case written == 0:
		return first
	case !reflect.DeepEqual(t.Containers, declared.Containers):
		return min(p.Created, written)
	case len(t.Reads) == 0 && maps.Equal(t.Images, declared.Images):
		return written + 1
	}
	return p.Created
}

// portsFor returns the ports of the version of a service that was written for a pod. Among those that select it,
// that is the one with most targets that the pod declares, and then the one that was desired when its version started.
func portsFor(s *object.Service, p *object.Pod, t *object.PodTemplate, born uint64) []object.ServicePort {
	ports, best := s.Spec.Ports, -1
	for _, x := range versionsOf(s) {
		if !object.HasLabels(p.Labels, x.Selector) || !x.Active && object.HasLabels(p.Labels, s.Spec.Selector) {
			continue
		}
		declared := 0
		for _, port := range x.Ports {
			if slices.ContainsFunc(t.PortsOf(), func(c object.ContainerPort) bool { return c.Port == TargetPort(port, t) }) {
				declared++
			}
		}
		if declared > best || declared == best && x.Since < born {
			ports, best = x.Ports, declared
		}
	}
	return ports
}

// counterpart returns the port among those of one version that has the number of a port, or a name that this number
// has in any version, or that replaces it as the only port. Without one, it returns the port itself.
func counterpart(s *object.Service, among []object.ServicePort, port object.ServicePort) object.ServicePort {
	same := func(x object.ServicePort) bool { return x.Port == port.Port && x.Protocol == port.Protocol }
	if i := slices.IndexFunc(among, same); i >= 0 {
		return among[i]
	}
	for _, version := range s.Status.Versions {
		for _, x := range version.Ports {
			if i := slices.IndexFunc(among, func(y object.ServicePort) bool { return y.Name == x.Name }); i >= 0 && same(x) {
				return among[i]
			} else if same(x) && len(version.Ports) == 1 && len(among) == 1 && among[0].Protocol == x.Protocol {
				return among[0]
			}
		}
	}
	return port
}

// TargetPort returns the port of a pod to which a port of a service leads, or 0.
func TargetPort(port object.ServicePort, t *object.PodTemplate) int {
	if n, ok := port.Target.Number(); ok || port.Target == "" {
		return cmp.Or(n, port.Port)
	}
	for _, c := range slices.Backward(t.PortsOf()) {
		if c.Name == string(port.Target) {
			return c.Port
		}
	}
	return 0
}
