// Package namespaces distinguishes a namespace from earlier ones with the same name, which may have belonged to another team.
// It reads only a snapshot. Imported images and the logs of former pods need it, because they outlive their namespace.
package namespaces

import (
	"slices"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// Predates reports whether the namespace that has a name now already existed at a Raft index.
func Predates(v *state.Snapshot, namespace string, index uint64) bool {
	declared, ok := v.Get(object.Ref{Kind: object.KindNamespace, Name: namespace})
	if ok && declared.Head().Created <= index {
		return true
	}
	return namespace == object.DefaultNamespace || HasWorkloadBefore(v, namespace, index)
}

// HasWorkloadBefore reports whether a namespace has a workload that is older than an index. A namespace needs no
// declaration, so it lives on in its workloads.
func HasWorkloadBefore(v *state.Snapshot, namespace string, index uint64) bool {
	for _, kind := range object.Workloads() {
		for o := range v.List(kind, state.InNamespace(namespace)) {
			if o.Head().Owner.IsZero() && o.Head().Created < index {
				return true
			}
		}
	}
	return false
}

// Began returns the earliest time at which the namespace of an object is known to have existed.
func Began(v *state.Snapshot, member object.Object) time.Time {
	namespace := member.Head().Namespace
	times := []time.Time{member.Head().CreatedAt}
	if declared, ok := v.Get(object.Ref{Kind: object.KindNamespace, Name: namespace}); ok {
		times = append(times, declared.Head().CreatedAt)
	}
	for _, kind := range object.Workloads() {
		for o := range v.List(kind, state.InNamespace(namespace)) {
			if o.Head().Owner.IsZero() {
				times = append(times, o.Head().CreatedAt)
			}
		}
	}
	return slices.MinFunc(times, time.Time.Compare)
}
