// Package profile takes CPU, memory and goroutine profiles of the running process, in the format of pprof. Masters and
// node agents serve them to administrators.
package profile
