package clustertest

import (
	"slices"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/object"
)

// Clients learn since when a master is silent, until it is back; the leader after
// one that ended knows that of it, too.
func TestClientsSeeSinceWhenAMasterIsSilent(t *testing.T) {
	t.Parallel()
	c := Start(t, Options{})
	began := time.Now()
	seen := func(name string) object.Master {
		masters, err := c.Client().Masters(t.Context())
		if err != nil {
			return object.Master{} // there is no leader yet
		}
		for _, m := range masters {
			if m.Name == name {
				return m
			}
		}
		t.Fatalf("%s is no member", name)
		return object.Master{}
	}
	name := c.Leader()
	c.Kill(name)
	c.Eventually("the next leader says since when the one before is silent", func() bool {
		m := seen(name)
		return !m.Alive && !m.Unknown && m.SilentSince.After(began.Add(-time.Minute)) && !m.SilentSince.After(time.Now())
	})
	c.Restart(name)
	c.Eventually("it is back", func() bool { m := seen(name); return m.Alive && m.SilentSince.IsZero() })
}

func TestWatchEndsAtAMasterThatIsCutOff(t *testing.T) {
	t.Parallel()
	c := Start(t, Options{})
	victim := c.Follower()
	others := slices.DeleteFunc(c.Masters(), func(name string) bool { return name == victim })
	err := c.Client(c.Address(victim)).WatchNetwork(testContext(t), 0, func(e object.WatchEvent) error {
		if e.Op == object.WatchSynced {
			c.Partition(others)
		}
		return nil
	})
	if !object.IsCode(err, object.CodeNoLeader) {
		t.Errorf("the watch ended with %v", err)
	}
}
