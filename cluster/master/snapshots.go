package master

import "time"

// Snapshots configures the snapshots of the state that a master keeps on its own disk.
type Snapshots struct {
	Dir      string        // without one, the master keeps no snapshots
	Interval time.Duration // between scheduled snapshots; zero turns them off
	Keep     int           // number of scheduled snapshots to keep, at least 1
}
