package view

import (
	"time"

	"github.com/berthdev/berth/cluster/object"
)

// PodRole returns the role of a pod, or "" if it has none. probed says whether its set has a primary probe.
func PodRole(p *object.Pod, probed bool) string {
	switch {
	case p.IsPrimary():
		return string(object.ServiceRolePrimary)
	case p.Terminal():
		return ""
	case p.Status.Primary:
		return "superseded"
	case probed && p.Status.Ready:
		return string(object.ServiceRoleReplica)
	}
	return ""
}

// addRoleColumn adds the column ROLE if one of the first objects of a table has roles.
func (t *ObjectTable) addRoleColumn(list []object.Object) {
	withRoles := map[object.Ref]bool{} // pods may come without their templates, so one member speaks for its set
	for _, o := range list {
		switch o := o.(type) {
		case *object.Pod:
			if o.Status.Primary || o.Spec.Pod.PrimaryProbe() != nil {
				withRoles[o.Owner] = true
			}
		case *object.Service:
			if o.Spec.Role != "" {
				t.columns = append(t.columns, col("ROLE", func(s *object.Service, _ time.Time) string { return string(s.Spec.Role) }))
				return
			}
		}
	}
	if len(withRoles) == 0 {
		return
	}
	t.columns = append(t.columns, col("ROLE", func(p *object.Pod, _ time.Time) string {
		if p.Spec.Pod == nil {
			return PodRole(p, withRoles[p.Owner])
		}
		return PodRole(p, p.Spec.Pod.PrimaryProbe() != nil)
	}))
}
