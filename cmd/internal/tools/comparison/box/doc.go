// Package box runs Kubernetes, Berth or a bare containerd in a box, which has its own network, processes, control
// groups and kernel settings. A kubelet and kube-proxy would otherwise change settings of the whole host, so this
// package refuses to start them anywhere else. A program calls Launcher.Run, which starts the same program inside
// a new box, where it calls Serve. The package knows nothing about cases or measurements.
//
//tier:long
package box
