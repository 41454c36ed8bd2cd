package masterd

import (
	"fmt"
	"path/filepath"
	"time"

	"github.com/berthdev/berth/cluster/master"
	"github.com/berthdev/berth/cluster/object"
)

// SnapshotFlags are the settings of the snapshots that a master keeps on its own disk.
type SnapshotFlags struct {
	SnapshotInterval object.Duration `default:"12h" placeholder:"DURATION" group:"snapshots" help:"Time between the snapshots that this master saves in the directory snapshots of its data directory. 0s turns them off, except for those before an upgrade."`
	SnapshotKeep     int             `default:"10" placeholder:"NUMBER" group:"snapshots" help:"Number of scheduled snapshots to keep. Those from before an upgrade are always kept."`
}

// Validate checks the flags when the command line is parsed.
func (f SnapshotFlags) Validate() error {
	if f.SnapshotInterval != 0 && f.SnapshotInterval.D() < time.Minute {
		return fmt.Errorf("--snapshot-interval is %s, and must be at least 1m, or 0s for no scheduled snapshots", f.SnapshotInterval)
	}
	if f.SnapshotKeep < 1 {
		return fmt.Errorf("--snapshot-keep is %d, and must be at least 1; to turn off scheduled snapshots, use --snapshot-interval 0s", f.SnapshotKeep)
	}
	return nil
}

func (c *Config) snapshots() master.Snapshots {
	return master.Snapshots{Dir: filepath.Join(c.Data, "snapshots"), Interval: c.SnapshotInterval.D(), Keep: c.SnapshotKeep}
}
