package phrase

import (
	"slices"

	"github.com/berthdev/berth/cluster/object"
)

// Qualifier returns a function that gives the prefix "NAMESPACE/" for the name of an object in a list. If the whole
// list is in one namespace, the prefix is empty.
func Qualifier[T any](list []T, ref func(T) object.Ref) func(object.Ref) string {
	if slices.ContainsFunc(list, func(x T) bool { return ref(x).Namespace != ref(list[0]).Namespace }) {
		return func(r object.Ref) string { return r.Namespace + "/" }
	}
	return func(object.Ref) string { return "" }
}

// WorkloadQualifier is Qualifier for the readiness of workloads.
func WorkloadQualifier(list []object.Availability) func(object.Ref) string {
	return Qualifier(list, func(a object.Availability) object.Ref { return a.Workload })
}
