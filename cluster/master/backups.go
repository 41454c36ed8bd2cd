package master

import "context"

// runBackups does the steps of backups that need their stores. It runs on the leader until ctx ends.
func (m *Master) runBackups(context.Context) {}
