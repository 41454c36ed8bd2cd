package traffic

import (
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// Weight returns the percentage of a deployment's connections that one of its replica sets gets. It returns false if
// the set shares the rest with all other pods. A version that was given up before it was stable gets 0.
func Weight(d *object.Deployment, set string) (int, bool) {
	switch c := d.Status.Canary; {
	case c == nil || d.Spec.Update.Strategy == "rolling" && c.Set == d.Status.Set:
		return 0, false
	case c.Set == set:
		return c.Weight, true
	default:
		return c.Replaced[set], set != d.Status.Proven && set != d.Status.Previous
	}
}

// Serves reports whether any pod receives the traffic of a service, at the named port if there is a name.
func Serves(v *state.Snapshot, s *object.Service, port string) bool {
	targets, hasRole := Targets(v, s), RoleFilter(v, s)
	for p := range Backends(v, s) {
		receives := hasRole(p) && (isReady(p) || ServesUntilItEnds(s, p))
		if !receives {
			continue
		}
		lacksAllPorts := len(s.Spec.Ports) > 0 && len(targets(p)) == 0
		lacksNamedPort := port != "" && targets(p)[port] == 0
		if lacksAllPorts || lacksNamedPort {
			continue
		}
		if share := ShareOf(s, p); share.Weight > 0 || len(s.Spec.Shares) == 0 && !isIdle(v, v.WorkloadOf(p), p.Owner) {
			return true
		}
	}
	return s.Spec.Type == "external"
}

// ShareOf returns the first of a service's own shares that selects a pod, or the zero value.
func ShareOf(s *object.Service, p *object.Pod) object.ServiceShare {
	for _, x := range s.Spec.Shares {
		if object.HasLabels(p.Labels, x.Selector) {
			return x
		}
	}
	return object.ServiceShare{}
}

// isIdle reports whether the rollout of a workload gives one of its replica sets no connections.
func isIdle(v *state.Snapshot, workload, set object.Ref) bool {
	d, ok := state.Find[*object.Deployment](v, workload)
	if !ok {
		return false
	}
	weight, weighed := Weight(d, set.Name)
	return weighed && weight == 0
}

// Receiving returns how many of the ready pods of a workload receive traffic through a service.
func Receiving(v *state.Snapshot, workload, service object.Ref) (n int) {
	if s, ok := state.Find[*object.Service](v, service); ok && !Serves(v, s, "") {
		return 0
	}
	if p, ok := state.Find[*object.Pod](v, workload); ok && isReady(p) {
		return 1
	}
	if workload.Kind != object.KindDeployment {
		return v.PodSet(workload).Count(state.PodReady)
	}
	for set := range v.Owned(workload) {
		if !isIdle(v, workload, set.Ref()) {
			n += v.PodSet(set.Ref()).Count(state.PodReady)
		}
	}
	return n
}
