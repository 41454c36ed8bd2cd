package master

import "context"

// Snapshots configures the snapshots of the state that a master keeps on its own disk.
type Snapshots struct{}

// keepSnapshots saves snapshots on this master's disk until ctx ends.
func (m *Master) keepSnapshots(context.Context) {}
