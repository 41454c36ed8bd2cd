package query

import (
	"slices"

	"github.com/berthdev/berth/cluster/controller"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// NodesFor returns the nodes that the constraints and tolerations of a workload allow.
func NodesFor(v *state.Snapshot, o object.Object) []*object.Node {
	allows := object.TemplateOf(o).NodeFilter(o.Ref().Kind)
	return slices.DeleteFunc(slices.Collect(state.All[*object.Node](v, object.KindNode)), func(n *object.Node) bool { return !allows(n) })
}

// PodsIn returns a pod itself, or the pods of a workload without those of checks.
func PodsIn(v *state.Snapshot, r object.Ref) []*object.Pod {
	if p, ok := state.Find[*object.Pod](v, r); ok {
		return []*object.Pod{p}
	}
	return slices.DeleteFunc(slices.Collect(v.PodsFor(r)), (*object.Pod).ForCheck)
}

// HasPrimaryProbe reports whether the members of a set report their roles.
func HasPrimaryProbe(w object.Workload) bool { return w.Template().PrimaryProbe() != nil }

func SelectsPodsOf(service, workload object.Object) bool {
	s, ok := service.(*object.Service)
	if !ok || s.Namespace != workload.Head().Namespace {
		return false
	}
	return len(s.Spec.Selector) > 0 && object.HasLabels(controller.PodLabels(workload), s.Spec.Selector)
}

// HasMemberVolume reports whether a member has a volume already. After a rename, that volume still
// has the name of the former set.
func HasMemberVolume(v *state.Snapshot, set object.Ref, member int, as string) bool {
	for x := range v.VolumesOf(set) {
		if x.Spec.Member == member && x.Spec.As == as && !x.Destroyed() {
			return true
		}
	}
	return false
}

// ActiveSelectors returns the selector of a service, and those of the versions that also receive its traffic during a release.
func ActiveSelectors(s *object.Service) (selectors []map[string]string) {
	if len(s.Spec.Selector) > 0 {
		selectors = append(selectors, s.Spec.Selector)
	}
	for _, version := range s.Status.Versions {
		if version.Active && len(version.Selector) > 0 {
			selectors = append(selectors, version.Selector)
		}
	}
	return selectors
}
