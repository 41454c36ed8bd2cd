// Package survey relates the objects that a reader sees to each other: pods to workloads and services, and revisions to
// Stacks and releases. The list of problems and the cards of the web UI both start from it.
package survey

import (
	"time"

	"github.com/berthdev/berth/cluster/object"
)

// Survey is the objects of a cluster at one time. It is not safe for concurrent use.
type Survey struct {
	ByRef  map[object.Ref]object.Object
	Pods   map[object.Ref][]*object.Pod // by workload
	Newest map[string]*object.Revision  // by stack

	all       []object.Object
	now       time.Time
	sequences map[string][]*object.Revision    // see sequencesOf
	revisions map[string][]*object.Revision    // by stack, see History
	dark      map[object.Ref][]*object.Service // by workload, see Unserved
}

// New indexes objects.
func New(objects []object.Object, now time.Time) *Survey {
	x := &Survey{
		ByRef: make(map[object.Ref]object.Object, len(objects)), Pods: map[object.Ref][]*object.Pod{}, Newest: map[string]*object.Revision{},
		all: objects, now: now, sequences: sequencesOf(objects),
	}
	for _, o := range objects {
		x.ByRef[o.Ref()] = o
		if r, ok := o.(*object.Revision); ok {
			if n := x.Newest[r.Spec.Stack]; n == nil || n.Spec.Number < r.Spec.Number {
				x.Newest[r.Spec.Stack] = r
			}
		}
	}
	for _, o := range objects {
		if p, ok := o.(*object.Pod); ok {
			top := x.Workload(p)
			x.Pods[top] = append(x.Pods[top], p)
		}
	}
	return x
}

// Workload returns the workload of a pod for users: the deployment instead of its replica set, and
// for a pod without an owner the pod.
func (x *Survey) Workload(p *object.Pod) object.Ref {
	top := p.Owner
	if top.IsZero() {
		return p.Ref()
	}
	if set := x.ByRef[top]; set != nil && set.Head().Owner.Kind == object.KindDeployment {
		top = set.Head().Owner
	}
	return top
}

// VersionOf returns the version of a pod in the form of a rollout's status: the name of its replica
// set, or else its own version.
func VersionOf(p *object.Pod) string {
	if p.Owner.Kind == object.KindReplicaSet {
		return p.Owner.Name
	}
	return p.Annotations[object.AnnotationVersion]
}

// HasRoles reports whether a workload has a primary probe.
func (x *Survey) HasRoles(of object.Ref) bool {
	set, ok := x.ByRef[of].(*object.StatefulSet)
	return ok && set.Spec.Pod.PrimaryProbe() != nil
}
