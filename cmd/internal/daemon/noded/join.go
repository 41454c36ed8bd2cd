package noded

import (
	"context"
	"fmt"
	"log/slog"
	"path/filepath"

	"github.com/berthdev/berth/cluster/client"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/pki"
	"github.com/berthdev/berth/cmd/internal/daemon"
)

// Connect joins the cluster unless that has been done, and returns the node's identity and its client.
func (c *Config) Connect(ctx context.Context) (*pki.Identity, *client.Client, error) {
	if err := c.JoinOnce(ctx); err != nil {
		return nil, nil, err
	}
	identity, err := c.files().Identity()
	if err != nil {
		e := object.Errorf(object.CodeInternal, object.Ref{}, "cannot read the certificate: %w", err)
		e.Hint = "To replace it, start the node with a new --join-token (berth token create --role node --name " + c.Name + ")."
		return nil, nil, e
	}
	masters, err := client.New(client.Config{Addrs: c.Join, MastersFile: filepath.Join(c.Data, "masters.json"), Authority: identity.Origin(), TLS: identity.ClientTLS(pki.RoleMaster, ""), Machine: c.machine, Dial: c.dialOwnMaster()})
	return identity, masters, err
}

// JoinOnce exchanges the token for a certificate, unless the node has one. A new token replaces a
// certificate that cannot be used.
func (c *Config) JoinOnce(ctx context.Context) error {
	if c.files().Joined() {
		if !c.hasNewToken() {
			return nil
		}
		accepted, problem := c.checkCertificate(ctx)
		if accepted {
			return c.recordToken() // otherwise it would let the node in again after its removal
		}
		if problem == nil {
			return nil
		}
		if err := c.checkCluster(ctx); err != nil {
			return err
		}
		c.logger().Warn("the node's certificate cannot be used, so it joins again with the new token", "problem", problem)
	}
	joined, key, err := daemon.Join(ctx, object.RoleNode, c.Join, c.JoinToken, daemon.JoinPatience, c.Name, c.Advertise)
	if err != nil {
		return err
	}
	if joined.Role != object.RoleNode {
		return &object.Error{Code: object.CodeForbidden, Message: fmt.Sprintf("the token is for a %s", joined.Role), Hint: "Create one with: berth token create --role node"}
	}
	if err := c.Keep(joined, key); err != nil {
		return err
	}
	return c.recordToken()
}

func (c *Config) logger() *slog.Logger {
	if c.Log == nil {
		return slog.New(slog.DiscardHandler)
	}
	return daemon.NewLogger(c.Log, c.LogFormat, c.LogLevel)
}

// Keep stores the credentials that a node got when it joined.
func (c *Config) Keep(joined object.Joined, key []byte) error {
	if err := c.files().SaveRoot([]byte(joined.CA)); err != nil {
		return err
	}
	return c.files().SaveIdentity([]byte(joined.Certificate), key)
}

// keepRenewed renews the node's certificate until ctx ends.
func (c *Config) keepRenewed(ctx context.Context, log *slog.Logger, masters *client.Client, identity *pki.Identity) error {
	c.followAddress(ctx, log, masters, identity)
	return daemon.Renew(ctx, log, identity, c.files(), []string{c.Advertise}, func(ctx context.Context, csr []byte) ([]byte, error) {
		joined, err := masters.Renew(ctx, csr)
		return []byte(joined.Certificate), err
	})
}
