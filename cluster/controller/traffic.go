package controller

import (
	"github.com/berthdev/berth/cluster/controller/internal/traffic"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// PodLabels returns the labels of a workload's pods.
func PodLabels(o object.Object) map[string]string { return traffic.PodLabels(o) }

// Serves reports whether any pod receives the traffic of a service, at the named port if there is a name.
func Serves(v *state.Snapshot, s *object.Service, port string) bool {
	return traffic.Serves(v, s, port)
}

// Receiving returns how many of the ready pods of a workload receive traffic through a service.
func Receiving(v *state.Snapshot, workload, service object.Ref) int {
	return traffic.Receiving(v, workload, service)
}

// TargetPort returns the port of a pod to which a port of a service leads, or 0.
func TargetPort(port object.ServicePort, t *object.PodTemplate) int {
	return traffic.TargetPort(port, t)
}
