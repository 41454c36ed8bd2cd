package wireguard

import (
	"errors"
	"fmt"
	"maps"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.zx2c4.com/wireguard/wgctrl/wgtypes"
)

// model is a device that applies the changes of a mesh.
type model struct {
	mesh  mesh
	peers map[wgtypes.Key]wgtypes.Peer
	now   time.Time
}

func node(n byte, address string) Node {
	return Node{Name: fmt.Sprint("n", n), Key: wgtypes.Key{n}.String(), Address: netip.MustParseAddr(address),
		Ranges: []netip.Prefix{netip.PrefixFrom(netip.AddrFrom4([4]byte{10, 0, n}), 24)}}
}

// expect updates the device of a node at home, and compares the endpoints and ranges of its peers.
func (m *model) expect(t *testing.T, want string, nodes ...Node) {
	t.Helper()
	changes, _ := m.mesh.update(node(9, "192.168.0.9"), nodes, slices.Collect(maps.Values(m.peers)), false, m.now)
	for _, c := range changes {
		p := m.peers[c.PublicKey]
		p.PublicKey, p.Endpoint, p.AllowedIPs = c.PublicKey, c.Endpoint, c.AllowedIPs
		if m.peers[c.PublicKey] = p; c.Remove {
			delete(m.peers, c.PublicKey)
		}
	}
	var got []string
	for _, p := range m.peers {
		got = append(got, fmt.Sprint(p.Endpoint.IP, sorted(p.AllowedIPs)))
	}
	if slices.Sort(got); strings.Join(got, ", ") != want {
		t.Fatalf("got %q, want %s", got, want)
	}
}

func (m *model) handshake(n byte, from string) {
	p := m.peers[wgtypes.Key{n}]
	p.LastHandshakeTime, p.Endpoint = m.now, &net.UDPAddr{IP: net.ParseIP(from), Port: 1}
	m.peers[wgtypes.Key{n}] = p
}

func newModel() *model { return &model{peers: map[wgtypes.Key]wgtypes.Peer{}, now: time.Unix(1e9, 0)} }

func TestRelay(t *testing.T) {
	m, first, second, home := newModel(), node(1, "203.0.113.1"), node(2, "203.0.113.2"), node(3, "192.168.0.3")
	const direct = "192.168.0.3 [10.0.3.0/24], 203.0.113.1 [10.0.1.0/24], 203.0.113.2 [10.0.2.0/24]"
	m.expect(t, direct, first, second, home)
	m.now = m.now.Add(10 * time.Second)
	m.expect(t, "192.168.0.3 [], 203.0.113.1 [10.0.1.0/24 10.0.3.0/24], 203.0.113.2 [10.0.2.0/24]", first, second, home)
	m.mesh, first.Lost = nil, true // the agent restarts, too
	m.expect(t, "192.168.0.3 [], 203.0.113.1 [10.0.1.0/24], 203.0.113.2 [10.0.2.0/24 10.0.3.0/24]", first, second, home)
	m.handshake(3, "192.168.0.3")
	m.expect(t, direct, first, second, home)
}

func TestLearnedEndpointLastsUntilTheAddressChanges(t *testing.T) {
	m, n := newModel(), node(1, "192.168.0.1")
	m.expect(t, "192.168.0.1 [10.0.1.0/24]", n)
	m.handshake(1, "203.0.113.1")
	m.mesh = nil
	m.expect(t, "203.0.113.1 [10.0.1.0/24]", n)
	n.Key = wgtypes.Key{7}.String()
	m.expect(t, "203.0.113.1 [10.0.1.0/24]", n)
	n.Address = netip.MustParseAddr("192.168.0.77")
	m.expect(t, "192.168.0.77 [10.0.1.0/24]", n)
	m.expect(t, "")
}

func TestHandshakeIsRepeatedAfterARotation(t *testing.T) {
	m, n := newModel(), node(91, "203.0.113.1")
	m.expect(t, "203.0.113.1 [10.0.91.0/24]", n)
	m.handshake(91, "203.0.113.1")
	n.Key = wgtypes.Key{7}.String()
	m.expect(t, "203.0.113.1 [10.0.91.0/24]", n)
	var repeated []time.Duration
	for d := time.Duration(0); d < time.Minute; d += 100 * time.Millisecond {
		if changes, _ := m.mesh.update(node(9, "192.168.0.9"), []Node{n}, slices.Collect(maps.Values(m.peers)), false, m.now.Add(d)); len(changes) == 2 && changes[0].Remove {
			repeated = append(repeated, d)
		}
	}
	if fmt.Sprint(repeated) != "[300ms 900ms 2.1s]" || m.mesh.isRekeying() {
		t.Errorf("the handshake was repeated after %v", repeated)
	}
}

func TestCopiedAndInvalidKeysAreIgnored(t *testing.T) {
	first, clone, invalid := node(1, "203.0.113.1"), node(2, "203.0.113.2"), node(3, "203.0.113.3")
	clone.Key, invalid.Key = first.Key, "nonsense"
	newModel().expect(t, "203.0.113.1 [10.0.1.0/24]", first, clone, invalid)
}

func TestKeyChangesOnceItIsPublished(t *testing.T) {
	file := filepath.Join(t.TempDir(), "key")
	rotate := func(generation int, published string) keys {
		k, err := readKeys(file)
		if err := errors.Join(err, k.rotate(file, generation, published)); err != nil {
			t.Fatal(err)
		}
		return k
	}
	first := rotate(0, "").Newest
	rotate(1, publicOf(first))
	k := rotate(2, publicOf(first))
	if k.Newest == first || k.inUse(publicOf(first)) != first {
		t.Fatal("the node has no new key, or uses it before its peers know it")
	}
	if after := rotate(2, publicOf(k.Newest)); after != (keys{Generation: 2, Newest: k.Newest}) {
		t.Error("the old key was not deleted")
	}
	if info, err := os.Stat(file); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("the file of the key: %v, %v", info, err)
	}
}
