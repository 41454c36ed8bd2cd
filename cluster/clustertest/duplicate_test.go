package clustertest

import (
	"errors"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/client"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// claimant is a machine with the certificate of the node n1.
type claimant struct {
	*client.Client
	t       *testing.T
	address string
}

func newClaimant(t *testing.T, c *Cluster, address, boot string, masters ...string) claimant {
	t.Helper()
	tls := c.Identity("n1", object.RoleNode).ClientTLS(string(object.RoleMaster), "")
	k, err := client.New(client.Config{Addrs: masters, TLS: tls, Machine: object.NodeMachine{Address: address, Boot: boot}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(k.Close)
	return claimant{k, t, address}
}

func (m claimant) report() error {
	_, err := m.Report(m.t.Context(), object.Report{Node: "n1", Status: &object.NodeStatus{Address: m.address}})
	return err
}

func reasonOf(err error) string {
	if e, ok := errors.AsType[*object.Error](err); ok {
		return e.Reason
	}
	return ""
}

func statusOfN1(c *Cluster) object.NodeStatus {
	n, _ := state.Find[*object.Node](c.Snapshot(), object.Ref{Kind: object.KindNode, Name: "n1"})
	return n.Status
}

// The heartbeat is long, so that only the test's changes of the clock make a machine silent.
const slowHeartbeat = time.Minute

func setClocks(c *Cluster, heartbeats time.Duration) {
	for _, name := range c.Masters() {
		c.SetClock(name, heartbeats*slowHeartbeat)
	}
}

func TestCopyOfANodeIsRefused(t *testing.T) {
	t.Parallel()
	c := Start(t, Options{Heartbeat: slowHeartbeat, NodeTimeout: time.Hour})
	original := newClaimant(t, c, "127.0.0.1:1", "first", c.Addresses()...)
	c.Eventually("the machine is recorded", func() bool { return original.report() == nil && statusOfN1(c).Machine.Boot == "first" })
	c.SameEverywhere()

	for _, master := range c.Addresses() {
		copied := newClaimant(t, c, "127.0.0.1:2", "copy", master)
		err := copied.WatchPods(t.Context(), "n1", 0, func(object.WatchEvent) error { return errors.New("the watch has begun") })
		if reasonOf(err) != object.ReasonIdentityInUse {
			t.Fatalf("the copy's watch at %s ended with: %v", master, err)
		}
	}

	c.Kill(c.Leader())
	copied := newClaimant(t, c, "127.0.0.1:2", "copy", c.Addresses()...)
	c.Eventually("the new leader lets the copy wait", func() bool { return reasonOf(copied.report()) == object.ReasonIdentityInUse })
	setClocks(c, 2)
	var refusal error
	c.Eventually("the copy is refused", func() bool {
		original.report()
		refusal = copied.report()
		return reasonOf(refusal) == object.ReasonDuplicateIdentity
	})
	for _, address := range []string{original.address, copied.address} {
		if !strings.Contains(refusal.Error(), address) {
			t.Errorf("%q does not name %s", refusal, address)
		}
	}
	if got := statusOfN1(c).Address; got != original.address {
		t.Errorf("the node has the address %s", got)
	}
}

func TestNodeIsRebootedAndMoved(t *testing.T) {
	t.Parallel()
	c := Start(t, Options{Masters: 1, Heartbeat: slowHeartbeat, NodeTimeout: time.Hour})
	start := func(address, boot string) claimant { return newClaimant(t, c, address, boot, c.Addresses()...) }
	first := start("127.0.0.1:1", "first")
	c.Eventually("the machine is recorded", func() bool { return first.report() == nil && statusOfN1(c).Machine.Boot == "first" })
	if err := start("127.0.0.1:1", "second").report(); err != nil {
		t.Fatalf("after a reboot: %v", err)
	}
	readdressed := start("127.0.0.1:2", "second")
	if err := readdressed.report(); err != nil {
		t.Fatalf("after a change of address: %v", err)
	}

	moved := start("127.0.0.1:3", "third")
	if err := moved.report(); reasonOf(err) != object.ReasonIdentityInUse {
		t.Fatalf("another machine did not have to wait: %v", err)
	}
	setClocks(c, 5)
	if err := moved.report(); err != nil {
		t.Fatalf("after the former machine has been silent: %v", err)
	}
	if err := readdressed.report(); reasonOf(err) != object.ReasonIdentityInUse {
		t.Fatalf("the former machine was not refused when it returned: %v", err)
	}
}

func TestCopyOfAReleasedNodeGetsNoTraffic(t *testing.T) {
	t.Parallel()
	c := Start(t, Options{Masters: 1, Heartbeat: slowHeartbeat, NodeTimeout: time.Hour})
	transport := &http.Transport{TLSClientConfig: c.Identity("n1", object.RoleNode).ClientTLS(string(object.RoleMaster), "")}
	defer transport.CloseIdleConnections()
	report := func(address string, want int) {
		t.Helper()
		body := strings.NewReader(`{"status": {"address": "` + address + `"}}`)
		request, _ := http.NewRequestWithContext(t.Context(), http.MethodPost, "https://"+c.Address(c.Leader())+"/v1/nodes/n1/report", body)
		request.Header.Set("Content-Type", "application/json")
		request.Header.Set(object.FormatHeader, "4")
		response, err := transport.RoundTrip(request)
		if err != nil {
			t.Fatal(err)
		}
		defer response.Body.Close()
		if text, _ := io.ReadAll(response.Body); response.StatusCode != want {
			t.Fatalf("the report from %s got status %d, want %d: %s", address, response.StatusCode, want, text)
		}
	}
	report("127.0.0.1:1", http.StatusOK)
	report("127.0.0.1:2", http.StatusConflict)
	report("127.0.0.1:1", http.StatusOK)
	setClocks(c, 5)
	report("127.0.0.1:2", http.StatusOK)
}
