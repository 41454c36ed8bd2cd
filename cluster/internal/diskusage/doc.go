// Package diskusage measures the file systems of a master. Snapshots and uploads of images use it to leave room
// for Raft. It does not know what the files are.
package diskusage
