package released

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/cli"
	"github.com/berthdev/berth/cmd/internal/daemon/masterd"
	"github.com/berthdev/berth/cmd/internal/daemon/restic"
	"github.com/berthdev/berth/cmd/internal/daemon/restic/restictest"
)

// The test does not run berth cluster recover, which would ask the stored addresses whether they have a leader.
//
//tier:long
func TestRecoveryFromStoredData(t *testing.T) {
	sources := map[string]func(*storedCluster, *masterd.Config) (*masterd.Saved, error){
		"log": func(_ *storedCluster, own *masterd.Config) (*masterd.Saved, error) { return own.ReadOwn() },
		"snapshot": func(c *storedCluster, own *masterd.Config) (*masterd.Saved, error) {
			return masterd.ReadSnapshot(c.path("snapshot"), own.Data)
		},
		"backup": func(c *storedCluster, _ *masterd.Config) (*masterd.Saved, error) {
			dir := c.fetch(restic.Cluster, object.Ref{})
			return masterd.ReadSnapshot(filepath.Join(dir, restic.StateFile), dir)
		},
	}
	since := map[string]int{"log": 1, "snapshot": 1, "backup": 3}
	for name, read := range sources {
		t.Run(name, func(t *testing.T) {
			eachRelease(t, since[name], func(t *testing.T, c *storedCluster) {
				own := &masterd.Config{Name: "m1", Data: c.path("master"), Advertise: "10.237.0.11", Listen: storedAddress, Raft: "10.237.0.11:7401"}
				saved, err := read(c, own)
				c.check(err)
				recovered, err := saved.Recovered(nil, nil)
				c.check(err)
				c.check(own.Recover(saved, recovered))
				c.start("master/raft", false)
				listed := c.berth(cli.ExitOK, "get", "deployments", "-A")
				for d := range saved.State.List(object.KindDeployment) {
					if !strings.Contains(listed, d.Head().Name) {
						t.Errorf("%s is missing:\n%s", d.Ref(), listed)
					}
				}
				if saved.State.Count(object.KindDeployment) == 0 || saved.State.Count(object.KindSecret) == 0 {
					t.Error("the stored state has no deployment, or no secret for the keyring to decrypt")
				}
			})
		})
	}
}

//tier:long
func TestReleasedBackupOfAVolume(t *testing.T) {
	eachRelease(t, 3, func(t *testing.T, c *storedCluster) {
		dir := c.fetch(restic.Volumes, object.Ref{Kind: object.KindVolume, Namespace: "shop", Name: "db-0-data"})
		if got, err := os.ReadFile(filepath.Join(dir, "latest")); string(got) != "wednesday\n" { // a link to rows/day
			t.Errorf("the backup holds %q: %v", got, err)
		}
	})
}

// fetch downloads the stored backup of a volume, or of the cluster's state, and returns its directory.
func (c *storedCluster) fetch(access func(store, passphrase string) object.BackupAccess, volume object.Ref) string {
	c.t.Helper()
	if testing.Short() {
		c.t.Skip("restic takes seconds to derive its keys")
	}
	restictest.Require(c.t)
	repository := restic.Repository{Access: access(c.path("backups"), "the passphrase of the store")}
	copies, err := repository.List(c.t.Context())
	c.check(err)
	for _, x := range copies {
		if x.Volume == volume {
			c.check(repository.Fetch(c.t.Context(), x.ID, volume, c.path("fetched"), nil))
			return c.path("fetched")
		}
	}
	c.t.Fatalf("the store has no backup of %q: %+v", volume, copies)
	return ""
}
