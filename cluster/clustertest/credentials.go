package clustertest

import (
	"context"
	"errors"
	"path/filepath"

	"github.com/berthdev/berth/cluster/client"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/pki"
	"github.com/berthdev/berth/cluster/seal"
)

// credentials are one master's own copies of the CA and the keyring, and its certificate.
type credentials struct {
	ca       *pki.CA
	keys     *seal.Keyring
	identity *pki.Identity
}

// CA returns a master's CA. Changes to that of a stopped master take effect when it starts.
func (c *Cluster) CA(name string) *pki.CA { return c.own[name].ca }

// Keys returns a master's keyring. Changes to that of a stopped master take effect when it starts.
func (c *Cluster) Keys(name string) *seal.Keyring { return c.own[name].keys }

// DataDir returns the directory that has a master's keys/ and pki/ if Options.Disk is set.
func (c *Cluster) DataDir(name string) string { return c.disk(name) }

// load returns the credentials of a master that starts. With Options.Disk it reads them from its files.
func (c *Cluster) load(name string) *credentials {
	c.t.Helper()
	own, files, keysDir := c.own[name], pki.Files{Dir: filepath.Join(c.disk(name), "pki")}, ""
	if c.options.Disk {
		keysDir = filepath.Join(c.disk(name), "keys")
	}
	var err [3]error
	if own == nil || c.options.Disk && !files.Joined() {
		own = c.copyCredentials(name, keysDir)
		if c.options.Disk {
			err[0] = errors.Join(files.SaveCA(own.ca), files.SaveIdentity(c.issue(name, object.RoleMaster)))
		}
	}
	if c.options.Disk && err[0] == nil {
		own = &credentials{}
		own.ca, err[0] = files.CA()
		own.keys, err[1] = seal.Open(keysDir)
		own.identity, err[2] = files.Identity()
	}
	if err := errors.Join(err[:]...); err != nil {
		c.t.Fatal(err)
	}
	if c.own[name] = own; name == c.members[0].Name {
		c.ca, c.keys = own.ca, own.keys // so that new certificates follow a rotation
	}
	return own
}

// copyCredentials returns what a master gets when it joins.
func (c *Cluster) copyCredentials(name, keysDir string) *credentials {
	c.t.Helper()
	own := &credentials{identity: c.Identity(name, object.RoleMaster)}
	var err [4]error
	var key, ring []byte
	key, err[0] = c.ca.KeyPEM()
	ring, err[1] = c.keys.Export()
	own.ca, err[2] = pki.ParseCA(c.ca.CertPEM(), key)
	own.keys, err[3] = seal.Import(keysDir, ring)
	if err := errors.Join(err[:]...); err != nil {
		c.t.Fatal(err)
	}
	return own
}

// keepRenewed renews a certificate when the CA is rotated, until ctx ends.
func (c *Cluster) keepRenewed(ctx context.Context, id *pki.Identity, masters *client.Client) {
	ask := func(ctx context.Context, csr []byte) ([]byte, error) {
		joined, err := masters.Renew(ctx, csr)
		return []byte(joined.Certificate), err
	}
	_ = id.Renew(ctx, []string{c.host.address}, ask, func(_, _ []byte) error { return nil }, func(error) {}) // it retries until ctx ends
}
