// Package autoscale decides how many pods an autoscaled workload should have.
//
// A decision is a function of a snapshot, the measurements, the earlier recommendations and the time. Only the
// result is replicated, in the workload's status. The recommendations of the stabilization window are in the
// memory of a Scaler, and a new Scaler begins with a full window, so a new leader never scales down early.
//
// Each target yields two estimates: the pods that are certainly needed, and those that may be needed. The first
// decides about scaling up, and the second about scaling down, so a doubt never changes the number.
package autoscale
