package masterd

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/berthdev/berth/cluster/client"
	"github.com/berthdev/berth/cluster/consensus"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/pki"
	"github.com/berthdev/berth/cluster/seal"
	"github.com/berthdev/berth/cmd/internal/daemon"
)

// adminName is the name in the first administrator's certificate, which has the usual lifetime
// (pki.Lifetime).
const adminName = "admin"

// Found creates the authority and keys of a new cluster, this master's certificate, and an
// administrator's client configuration.
func (c *Config) Found() error {
	files := c.files()
	if _, err := os.Lstat(filepath.Join(files.Dir, "ca.key")); !errors.Is(err, fs.ErrNotExist) && !consensus.IsJoining(c.raftDir()) {
		if _, err := files.CA(); err != nil {
			return fmt.Errorf("cannot read the CA in %s, so no new cluster is created; repair it, or move it away: %w", files.Dir, err)
		}
		return c.awaitRestore() // the keys were copied here
	}
	if c.Founded {
		return &object.Error{Code: object.CodeInvalid, Message: c.Data + " has lost the data of this master, so it does not start",
			Hint: "Check that its disk is mounted. If the data is gone, remove the master and join it again, or use berth cluster recover if it was the only one."}
	}
	if err := os.MkdirAll(c.Data, 0o700); err != nil {
		return err
	}
	if err := consensus.BeginMembership(c.raftDir()); err != nil {
		return err
	}
	keysDir := filepath.Join(c.Data, "keys")
	keys, err := seal.Open(keysDir) // continue an interrupted run
	if errors.Is(err, fs.ErrNotExist) {
		keys, err = seal.Generate(keysDir)
	}
	if err != nil {
		return fmt.Errorf("cannot create the cluster's keys: %w", err)
	}
	ca, err := files.CA()
	if errors.Is(err, fs.ErrNotExist) {
		if ca, err = pki.NewCA(keys.Cluster()); err == nil {
			err = files.SaveCA(ca)
		}
	}
	if err != nil {
		return fmt.Errorf("cannot create the cluster's CA: %w", err)
	}
	if err := c.issueFirst(ca); err != nil {
		return err
	}
	return c.saveOwn(ca) // last, since Joined checks for it
}

// issueFirst writes the certificate and the client configuration of the first administrator.
func (c *Config) issueFirst(ca *pki.CA) error {
	chain, key, err := issue(ca, adminName, string(object.RoleAdmin))
	if err != nil {
		return err
	}
	admin := pki.Files{Dir: filepath.Join(c.Data, "admin")}
	if err := admin.SaveRoot(ca.CertPEM()); err != nil {
		return err
	}
	if err := admin.SaveIdentity(chain, key); err != nil {
		return err
	}
	config := client.File{Current: "berth", Clusters: map[string]client.Context{
		"berth": {Addresses: []string{c.self().API}, CA: "ca.crt", Cert: "tls.pem", Key: "tls.pem"},
	}}
	return config.Write(filepath.Join(admin.Dir, "config"))
}

// saveOwn issues and writes this master's certificate.
func (c *Config) saveOwn(ca *pki.CA) error {
	chain, key, err := issue(ca, c.Name, string(object.RoleMaster), c.addresses()...)
	if err != nil {
		return err
	}
	return c.files().SaveIdentity(chain, key)
}

// addresses returns the addresses in this master's certificate.
func (c *Config) addresses() []string { return []string{c.Advertise, object.MastersHost} }

// files returns the directory of this master's certificate and of the CA.
func (c *Config) files() pki.Files { return pki.Files{Dir: filepath.Join(c.Data, "pki")} }

// HasLog reports whether the data directory has a Raft log, which means that the master is or was a member.
func (c *Config) HasLog() bool { return consensus.HasLog(c.raftDir()) }

// IsJoining reports whether the master has its credentials, but has not stored any of the cluster's state yet.
func (c *Config) IsJoining() bool { return consensus.IsJoining(c.raftDir()) }

// raftDir returns the directory of this master's log and snapshots.
func (c *Config) raftDir() string { return filepath.Join(c.Data, "raft") }

// join requests a certificate, the authority's key and the keyring from a master.
func (c *Config) join(ctx context.Context) error {
	joined, key, err := daemon.Join(ctx, object.RoleMaster, c.Join, c.JoinToken, daemon.JoinPatience, c.Name, c.addresses()...)
	if err != nil {
		return err
	}
	if joined.Role != object.RoleMaster {
		return &object.Error{Code: object.CodeForbidden, Message: fmt.Sprintf("the token is for a %s", joined.Role), Hint: "Create one with: berth token create --role master"}
	}
	return c.Keep(joined, key)
}

// Keep stores the credentials that this master got when it joined.
func (c *Config) Keep(joined object.Joined, key []byte) error {
	files := c.files()
	ca, err := pki.ParseCA([]byte(joined.CA), []byte(joined.CAKey))
	if err != nil {
		return err
	}
	if err := files.SaveCA(ca); err != nil {
		return err
	}
	if _, err := seal.Import(filepath.Join(c.Data, "keys"), []byte(joined.Keyring)); err != nil {
		return err
	}
	if err := consensus.BeginMembership(c.raftDir()); err != nil {
		return err
	}
	return files.SaveIdentity([]byte(joined.Certificate), key)
}
