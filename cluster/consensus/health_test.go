package consensus

import (
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/object"
)

// A half-alive master has to notice that itself, and the other two have to go on without it.
func TestHalfAliveMaster(t *testing.T) {
	for _, role := range []string{"leader", "follower"} {
		for _, fault := range []string{"full", "hung", "cut off", "removed"} {
			t.Run(role+" "+fault, func(t *testing.T) {
				inVirtualTime(t, func(t *testing.T) { testHalfAliveMaster(t, role, fault) })
			})
		}
	}
}

func testHalfAliveMaster(t *testing.T, role, fault string) {
	var broken atomic.Value // the name of the master whose disk has the fault
	repaired := make(chan struct{})
	c := newCluster(t, 3, inMemory, func(c *Config) {
		c.ElectionTimeout = DefaultElectionTimeout
		c.fault = func(string) error {
			if broken.Load() != c.ID {
				return nil
			}
			if fault == "full" {
				return &syscallError{}
			}
			select {
			case <-repaired:
			case <-t.Context().Done():
			}
			return nil
		}
	})
	leader, victim := c.leader(), c.follower()
	if role == "leader" {
		victim = leader
	}
	var others []string
	time.Sleep(time.Minute)
	for name, n := range c.nodes {
		if err := n.Health(); err != nil {
			t.Fatalf("%s is unhealthy in an idle cluster: %v", name, err)
		}
		if n != victim {
			others = append(others, name)
		}
	}

	began := time.Now()
	switch fault {
	case "cut off":
		c.net.Partition(others)
	case "removed":
		if err := leader.Remove(t.Context(), victim.ID()); err != nil {
			t.Fatal(err)
		}
	default:
		broken.Store(victim.ID())
	}
	leader.Propose(context10(t), create(configMap("first", "x"))) // a disk fails only when it is used
	eventually(t, "the master is unhealthy", func() bool { return victim.Health() != nil })
	if took := time.Since(began); took > 5*time.Second {
		t.Errorf("that has taken %s", took)
	}
	attempts := 0
	eventually(t, "the others commit a write", func() bool {
		attempts++
		_, err := c.nodes[others[attempts%2]].Propose(context10(t), create(configMap(fmt.Sprint("o", attempts), "x")))
		return err == nil
	})
	if took := time.Since(began); took > 10*time.Second {
		t.Errorf("writes have paused for %s", took)
	}
	if err := victim.Barrier(context10(t)); err == nil || object.IsCode(err, object.CodeTimeout) {
		t.Errorf("a read at the unhealthy master returned %v", err)
	}
	if fault == "removed" {
		return
	}

	broken.Store("")
	close(repaired)
	c.net.Heal()
	time.Sleep(time.Minute)
	for name, n := range c.nodes {
		if err := n.Health(); err != nil || n.Snapshot().Index() != c.leader().Snapshot().Index() {
			t.Errorf("%s has not recovered: %v", name, err)
		}
	}
}

func TestBacklogCountsFromTheOldestCommit(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		var b backlog
		b.announce(10, 5)
		time.Sleep(time.Second)
		b.announce(20, 6)
		if behind, reached := b.age(9), b.age(10); behind != time.Second || reached != 0 {
			t.Errorf("the ages are %s and %s", behind, reached)
		}
	})
}
