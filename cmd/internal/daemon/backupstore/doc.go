// Package backupstore does the leader's work on the stores of backups: it creates their repositories, saves the
// cluster's state with its keys, applies the retention, and verifies and lists the contents. The nodes save the
// volumes.
//
//tier:long
package backupstore
