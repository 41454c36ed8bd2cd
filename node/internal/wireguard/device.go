package wireguard

import (
	"errors"
	"fmt"
	"time"

	"golang.zx2c4.com/wireguard/wgctrl"
	"golang.zx2c4.com/wireguard/wgctrl/wgtypes"

	"github.com/berthdev/berth/cluster/object"
)

// Overhead is the number of bytes that WireGuard adds to a packet over IPv6, which is more than over IPv4.
const Overhead = 80

// Config configures a Device.
type Config struct {
	Name     string // of the interface
	KeyFile  string
	Fallback []string // a command that calls Serve with its next argument
	Wake     func()   // called when that command has ended, and when Configure should run again
}

// Device is the WireGuard device of a node. Its methods must not be called concurrently.
type Device struct {
	cfg   Config
	keys  keys
	mesh  mesh
	again *time.Timer
}

// Open reads the node's key, if it has one. It changes nothing.
func Open(c Config) (*Device, error) {
	k, err := readKeys(c.KeyFile)
	d := &Device{cfg: c, keys: k, again: time.AfterFunc(time.Hour, c.Wake)}
	d.again.Stop()
	return d, err
}

// PublicKey returns the key that the node has to publish, or "" before the first Configure.
func (d *Device) PublicKey() string { return publicOf(d.keys.Newest) }

// Configure gives the interface the key of a generation and exactly these peers. It returns the names of the peers to
// which it has a session, directly or through a relay.
func (d *Device) Configure(self Node, peers []Node, generation int) (connected map[string]bool, err error) {
	// A full disk delays a rotation, but not the removal of a peer.
	unrotated := d.keys.rotate(d.cfg.KeyFile, generation, self.Key)
	client, err := wgctrl.New()
	if err != nil {
		return nil, err
	}
	defer client.Close()
	have, err := client.Device(d.cfg.Name)
	if err != nil {
		return nil, err
	}
	// The port comes first, because peers remember from where the first packet came.
	if port := object.WireGuardPort; have.ListenPort != port {
		if err := client.ConfigureDevice(d.cfg.Name, wgtypes.Config{ListenPort: &port}); err != nil {
			return nil, fmt.Errorf("cannot listen on UDP port %d; stop the program that uses it: %w", port, err)
		}
	}
	var change wgtypes.Config
	if key := d.keys.inUse(self.Key); have.PrivateKey != key {
		change.PrivateKey, change.ReplacePeers = &key, true // new peers shake hands at once
	}
	change.Peers, connected = d.mesh.update(self, peers, have.Peers, change.ReplacePeers, time.Now())
	if change.PrivateKey != nil || len(change.Peers) > 0 {
		err = client.ConfigureDevice(d.cfg.Name, change)
	}
	if d.mesh.isRekeying() {
		d.again.Reset(rekeyPause / 2)
	}
	return connected, errors.Join(unrotated, err)
}
