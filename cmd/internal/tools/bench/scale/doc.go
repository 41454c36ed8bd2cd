// Package scale measures how Berth's cost grows with the size of a cluster, for this build, the last release
// and peers in one run. Masters are processes of the binaries under test, and nodes are simulated unless a row
// needs containers. Everything runs in a new network namespace, in a child process that sends each row of
// the table to its parent as soon as it is known.
//
//tier:long
package scale
