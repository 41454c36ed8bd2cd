// Package scheduler decides which node each waiting pod goes to, and explains for a pod that fits
// nowhere why not. It is a function of a state.Snapshot: it reads pods, templates, nodes and the
// placements that a running revision has planned, and returns a Changeset of bindings, status
// messages and events. For new volumes it also reads the workloads that will mount them (see
// together.go). It explains the placement of one pod in full, finds pods that could never be placed,
// and suggests which pods to move for nodes to be evenly used. It starts nothing, waits for nothing
// and knows neither controllers nor Raft: cluster/master proposes its results, and package planner
// simulates with it.
//
// It finds the exact best node every time, never a sample. Equal snapshots give equal placements,
// which is why a plan can show where pods will go. What it keeps between calls (see kernel.go) is a
// cache: a new Scheduler returns the same.
package scheduler
