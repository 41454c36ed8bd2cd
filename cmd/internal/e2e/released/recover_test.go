package released

import (
	"strings"
	"testing"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/cli"
	"github.com/berthdev/berth/cmd/internal/daemon/masterd"
)

// The test does not run berth cluster recover, which would ask the stored addresses whether they have a leader.
func TestRecoveryFromStoredData(t *testing.T) {
	sources := map[string]func(*storedCluster, *masterd.Config) (*masterd.Saved, error){
		"log": func(_ *storedCluster, own *masterd.Config) (*masterd.Saved, error) { return own.ReadOwn() },
		"snapshot": func(c *storedCluster, own *masterd.Config) (*masterd.Saved, error) {
			return masterd.ReadSnapshot(c.path("snapshot"), own.Data)
		},
	}
	for name, read := range sources {
		t.Run(name, func(t *testing.T) {
			eachRelease(t, 1, func(t *testing.T, c *storedCluster) {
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
