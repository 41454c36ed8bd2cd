package review

import (
	"fmt"
	"slices"

	"github.com/berthdev/berth/cluster/controller"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
	"github.com/berthdev/berth/planner/internal/query"
)

// warnOfSelectors warns of services that select no pods, or pods without the target port.
func (rv *reviewer) warnOfSelectors(_ *state.Snapshot, p *object.Plan) {
	selected := rv.after.Selector()
	for s := range query.WrittenBy[*object.Service](p) {
		if s.Spec.Type == "external" {
			continue
		}
		picked := selected(s.Namespace, s.Spec.Selector)
		if len(picked) == 0 {
			rv.warn(s.Ref(), "selector", "Selects nothing", "No pods of namespace %q carry these labels, neither now nor after this plan. Connections to the service will be refused until some do.", s.Namespace)
			continue
		}
		rv.checkRole(s, picked)
		for _, sp := range s.Spec.Ports {
			if !slices.ContainsFunc(picked, func(w object.Workload) bool { return controller.TargetPort(sp, w.Template()) != 0 }) {
				rv.warn(s.Ref(), fmt.Sprintf("port[%q].target", sp.Name), "No such port", "None of the pods that the service selects has a port named %q. Connections to it will be refused.", sp.Target)
			}
		}
	}
}

// checkRole warns of a service with a role unless it selects exactly one set whose members report theirs.
func (rv *reviewer) checkRole(s *object.Service, selected []object.Workload) {
	if s.Spec.Role == "" {
		return
	}
	sets := 0
	for _, w := range selected {
		if query.HasPrimaryProbe(w) {
			sets++
		}
	}
	switch {
	case sets == 0:
		rv.warn(s.Ref(), "role", "No primary probe", "None of the pods that the service selects has a primary probe, so it cannot find the %s. Add a primary block to a container of the stateful set, or remove role.", s.Spec.Role)
	case sets > 1 && s.Spec.Role == object.ServiceRolePrimary:
		rv.warn(s.Ref(), "selector", "Selects several primaries", "The service selects %d stateful sets, and leads only to the pod that became primary last. Use a selector that matches one set.", sets)
	}
}
