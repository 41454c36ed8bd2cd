// Package snapshotdir keeps the snapshot files in a master's data directory. A file gets its name
// only when it is on the disk and has been read back, and older files are deleted only after that.
// Snapshots never use the last free space of the disk, which the Raft log needs.
package snapshotdir
