// Package clusters tests the built program on development clusters with real nodes and containers.
// The tests need root and a responsive machine, so the Makefile runs the long ones apart from the others.
//
//tier:long
package clusters
