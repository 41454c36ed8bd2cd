// Package commands tests what a script cannot express: signals, terminals, streams and the memory of
// a master. It also runs the tutorial on a simulated development cluster.
//
//tier:long
package commands
