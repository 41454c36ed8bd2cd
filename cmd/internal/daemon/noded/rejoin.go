package noded

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/berthdev/berth/cluster/client"
	"github.com/berthdev/berth/cluster/durable"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/pki"
	"github.com/berthdev/berth/cmd/internal/daemon"
)

// tokenFile returns the file with the ID of the token by which the node has joined.
func (c *Config) tokenFile() string { return filepath.Join(c.files().Dir, "token-id") }

// hasNewToken reports whether the node was started with another token than it has joined with. An old one does not
// count, so that a removed node stays out even if its token is still among its flags.
func (c *Config) hasNewToken() bool {
	token, err := pki.ParseToken(c.JoinToken)
	used, _ := os.ReadFile(c.tokenFile()) // earlier releases wrote none
	return err == nil && token.ID != strings.TrimSpace(string(used))
}

// recordToken marks the token among the node's flags as used.
func (c *Config) recordToken() error {
	token, err := pki.ParseToken(c.JoinToken)
	if err != nil {
		return err
	}
	return durable.Replace(c.tokenFile(), []byte(token.ID+"\n"))
}

// probeTimeout limits how long a node with a new token asks whether its certificate is accepted.
const probeTimeout = 5 * time.Second

// checkCertificate reports whether the masters accept the node's certificate, or why the node cannot use it. It
// returns neither if the masters cannot be reached.
func (c *Config) checkCertificate(ctx context.Context) (accepted bool, problem error) {
	identity, err := c.files().Identity()
	if err != nil {
		return false, err
	}
	if time.Now().After(identity.Expires()) {
		return false, object.Errorf(object.CodeUnauthorized, object.Ref{}, "it expired at %s", identity.Expires().UTC().Format(time.RFC3339))
	}
	masters, err := client.New(client.Config{Addrs: c.Join, TLS: identity.ClientTLS(pki.RoleMaster, ""), Patience: -1})
	if err != nil {
		return false, nil
	}
	defer masters.Close()
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	_, err = masters.Get(ctx, object.Ref{Kind: object.KindNode, Name: identity.Name()})
	if e, ok := errors.AsType[*object.Error](err); ok && (e.Code == object.CodeUnauthorized || e.Code == object.CodeForbidden || e.Reason == object.ReasonAwaitsRestore) {
		return false, err
	}
	return err == nil, nil
}

// Refused reports whether the node needs a new token, because its certificate has expired or is of a retired CA.
func (c *Config) Refused(ctx context.Context) bool {
	_, problem := c.checkCertificate(ctx)
	return object.IsCode(problem, object.CodeUnauthorized)
}

// MustRejoin is like Refused, and also covers a node that was removed from the cluster.
func (c *Config) MustRejoin(ctx context.Context) bool {
	_, problem := c.checkCertificate(ctx)
	return problem != nil
}

// checkCluster returns an error if the token would take the node with its data to another cluster.
func (c *Config) checkCluster(ctx context.Context) error {
	token, err := pki.ParseToken(c.JoinToken)
	identity, unreadable := c.files().Identity()
	if err != nil || unreadable != nil {
		return err
	}
	if same, err := daemon.SameCluster(ctx, c.Join, token, identity); same || err != nil {
		return err
	}
	return &object.Error{Code: object.CodeExists, Message: c.Data + " has the data of a node of another cluster than the token's",
		Hint: "Nothing was changed. Check --join and the token. To move the machine to that cluster, give it an empty data directory."}
}

// followAddress replaces a certificate that lacks the node's current address. Masters identify nodes by name, so
// after a failure the node works as it is, and the next renewal adds the address.
func (c *Config) followAddress(ctx context.Context, log *slog.Logger, masters *client.Client, identity *pki.Identity) {
	onMaster := slices.ContainsFunc(c.Join, func(a string) bool { return strings.HasPrefix(a, c.Advertise+":") }) // nodes never get a master's address
	if c.Advertise == "" || onMaster || identity.VerifyHostname(c.Advertise) == nil {
		return
	}
	key, csr, err := pki.NewRequest(identity.Name(), c.Advertise)
	var joined object.Joined
	if err == nil {
		joined, err = masters.Renew(ctx, csr)
	}
	if err == nil {
		err = identity.Install([]byte(joined.Certificate), key)
	}
	if err == nil {
		err = c.files().SaveIdentity([]byte(joined.Certificate), key)
	}
	if err != nil && ctx.Err() == nil {
		log.Warn("cannot get a certificate for the node's new address", "address", c.Advertise, "error", err)
	}
}
