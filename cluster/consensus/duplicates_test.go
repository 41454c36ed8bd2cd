package consensus

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/berthdev/berth/cluster/object"
)

// onLoopback returns the configuration of a master with a new port. It uses the same address for its API.
func onLoopback(t *testing.T, name, dir string) Config {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	address := l.Addr().String()
	return Config{ID: name, RaftAddress: address, APIAddress: address, Listener: l, Storage: Disk(filepath.Join(dir, "raft"))}
}

func mustOpen(t *testing.T, c Config) *Node {
	t.Helper()
	n, err := Open(c)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { n.Kill() })
	return n
}

// startWithCopy starts some masters, and returns the configuration of a copy of m1 with another address. To copy
// its disk, it stops m1, which then returns with a new address itself.
func startWithCopy(t *testing.T, masters int) (c *cluster, copied Config) {
	t.Helper()
	dir := t.TempDir()
	c = &cluster{t: t, nodes: map[string]*Node{}}
	var configs []Config
	for i := range masters {
		name := fmt.Sprintf("m%d", i+1)
		config := onLoopback(t, name, filepath.Join(dir, name))
		configs = append(configs, config)
		c.members = append(c.members, object.Master{Name: name, Raft: config.RaftAddress, API: config.APIAddress})
	}
	for _, config := range configs {
		config.Bootstrap = c.members
		c.nodes[config.ID] = mustOpen(t, config)
	}
	copied = onLoopback(t, "m1", filepath.Join(dir, "copy"))
	moved := onLoopback(t, "m1", filepath.Join(dir, "m1"))
	c.kill("m1")
	if err := os.CopyFS(filepath.Join(dir, "copy"), os.DirFS(filepath.Join(dir, "m1"))); err != nil {
		t.Fatal(err)
	}
	c.nodes["m1"] = mustOpen(t, moved)
	for name, n := range c.nodes {
		eventually(t, name+" has recorded the new address of m1", func() bool { return addressOfM1(n) == moved.APIAddress })
	}
	return c, copied
}

func addressOfM1(n *Node) string {
	address, _ := n.recordedAddress("m1")
	_, api := splitAddress(address)
	return api
}

func wantDuplicate(t *testing.T, err error, addresses ...string) {
	t.Helper()
	if e, ok := errors.AsType[*object.Error](err); !ok || e.Reason != object.ReasonDuplicateIdentity {
		t.Fatalf("the copy was not refused as a duplicate: %v", err)
	}
	for _, address := range addresses {
		if !strings.Contains(err.Error(), address) {
			t.Errorf("%q does not name %s", err, address)
		}
	}
}

// The copy does not know where its original is now, so only the other masters can refuse it.
func TestMastersRefuseACopy(t *testing.T) {
	if testing.Short() { // and so under the race detector: Raft 1.8 logs the address of a peer that moves without its lock
		t.Skip("waits for elections in real time")
	}
	t.Parallel()
	c, config := startWithCopy(t, 3)
	original := c.nodes["m1"].config.APIAddress
	copied := mustOpen(t, config)
	eventually(t, "the copy has failed", func() bool { return copied.Failure() != nil })
	wantDuplicate(t, copied.Failure(), original, config.APIAddress)

	var err error
	eventually(t, "a leader has answered the request for the copy's address", func() bool {
		err = c.leader().AddVoter(t.Context(), object.Master{Name: "m1", Raft: config.RaftAddress, API: config.APIAddress})
		return !object.IsCode(err, object.CodeNoLeader)
	})
	wantDuplicate(t, err, original, config.APIAddress)
	for name, n := range c.nodes {
		if addressOfM1(n) != original || n.Failure() != nil {
			t.Errorf("%s has m1 at %s, and the failure %v", name, addressOfM1(n), n.Failure())
		}
	}
}

func TestCopyOfASingleMasterDoesNotStart(t *testing.T) {
	t.Parallel()
	for _, sameAddress := range []bool{false, true} {
		c, config := startWithCopy(t, 1)
		original := c.nodes["m1"].config.APIAddress
		if sameAddress {
			config.RaftAddress, config.APIAddress = original, original
		}
		config.Dial = func(ctx context.Context, network, _ string) (net.Conn, error) { // as if the original had not moved
			return new(net.Dialer).DialContext(ctx, network, original)
		}
		n, err := Open(config)
		if err == nil {
			n.Kill()
		}
		wantDuplicate(t, err, original, config.APIAddress)
		if err := c.nodes["m1"].Failure(); err != nil {
			t.Errorf("the original has failed: %v", err)
		}
	}
}
