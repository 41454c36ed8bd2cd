package masterd

import "github.com/berthdev/berth/cluster/master"

// SnapshotFlags are the settings of the snapshots that a master keeps on its own disk.
type SnapshotFlags struct{}

func (c *Config) snapshots() master.Snapshots { return master.Snapshots{} }
