package rights

import (
	"reflect"
	"slices"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// Controls reports whether an object is an instance whose type has the identity as its controller, or
// is made by such an instance. Without a grant the identity reads it, runs commands in its pods and
// stops them.
func (x *View) Controls(o object.Object) bool {
	if x.types == nil {
		x.types = map[string]bool{}
		for t := range state.All[*object.ResourceType](x.v, object.KindResourceType) {
			if t.Spec.Controller != "" && slices.Contains(x.who.Names, t.Spec.Controller) {
				x.types[t.Name] = true
			}
		}
	}
	if len(x.types) == 0 {
		return false
	}
	if workload, ok := x.v.OneOffWorkload(o); ok {
		o = workload
	}
	if t := o.Ref().Kind.Type(); t != "" {
		return x.types[t]
	}
	return x.types[x.v.InstanceOf(o).Kind.Type()]
}

// ControlsRef is Controls for an address; false if there is no such object.
func (x *View) ControlsRef(r object.Ref) bool {
	if r.Name == "" {
		return false
	}
	o, ok := x.v.Get(r)
	return ok && x.Controls(o)
}

// stopsOwn reports whether a change does nothing but stop or move a pod that the identity controls.
func (x *View) stopsOwn(c *object.PlannedChange) bool {
	o, ok := x.v.Get(c.Ref)
	if !ok || c.Op() != object.OpUpdate || !x.Controls(o) {
		return false
	}
	was, ok := o.(*object.Pod)
	if !ok {
		return false
	}
	now, ok := c.After.Object.(*object.Pod)
	if !ok || now.Spec.Pod != nil && object.Digest(*now.Spec.Pod) != was.Spec.Template {
		return false
	}
	spec := now.Spec
	spec.Pod, spec.Template = was.Spec.Pod, was.Spec.Template
	spec.Stop, spec.StopWhy, spec.Move = was.Spec.Stop, was.Spec.StopWhy, was.Spec.Move
	return reflect.DeepEqual(spec, was.Spec) && reflect.DeepEqual(now.Labels, was.Labels) && reflect.DeepEqual(now.Annotations, was.Annotations)
}

// Controllers returns the controllers of resource types that have a right in a namespace without a grant,
// because their instances are there.
func Controllers(v *state.Snapshot, right object.Right) (names []string) {
	if right.Host || right.May != object.MayRead && right.May != object.MayExec || right.Kind != "" && !right.Kind.HasPods() {
		return nil
	}
	for t := range state.All[*object.ResourceType](v, object.KindResourceType) {
		for in := range v.List(object.InstanceKind(t.Name)) {
			if t.Spec.Controller != "" && in.Head().Namespace == right.Namespace {
				names = append(names, t.Spec.Controller)
				break
			}
		}
	}
	return names
}

// controllerWarning returns who else can run commands in the pods of a type's instances, because they may
// write the workload that is its new controller; "" if there is none.
func (g *Grants) controllerWarning(c *object.PlannedChange, now time.Time) string {
	before, _ := c.Before.Object.(*object.ResourceType)
	after, _ := c.After.Object.(*object.ResourceType)
	if after == nil || before != nil && before.Spec.Controller == after.Spec.Controller {
		return ""
	}
	everywhere := &object.Grant{Spec: object.GrantSpec{To: []string{after.Spec.Controller}, May: object.MayExec, Namespaces: []string{"*"}}}
	text := g.writers(after.Spec.Controller, everywhere, now)
	if text == "" {
		return ""
	}
	return "A controller can run commands in the pods of its instances, in all namespaces. " + text
}
