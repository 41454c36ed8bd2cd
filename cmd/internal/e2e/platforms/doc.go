// Package platforms runs the builds for arm64 and Windows on an amd64 machine, under qemu-user and Wine. Its nodes are
// simulated, because neither can run containers.
//
//tier:long
package platforms
