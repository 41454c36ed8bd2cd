package noded

import (
	"context"
	"path/filepath"

	"golang.org/x/sync/errgroup"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/pki"
	"github.com/berthdev/berth/cmd/internal/daemon"
	"github.com/berthdev/berth/cmd/internal/daemon/simnode"
)

// Simulate joins the cluster if the data directory is empty, and then runs a node without containers until ctx ends.
func Simulate(ctx context.Context, c Config) error {
	return daemon.RunUnlessDuplicate(c.Data, object.RoleNode, func() error { return c.simulate(ctx) })
}

func (c *Config) simulate(ctx context.Context) error {
	log := daemon.NewLogger(c.Log, c.LogFormat, c.LogLevel)
	c.machine = c.identifyMachine(c.Listen)
	identity, masters, err := c.Connect(ctx)
	if err != nil {
		return err
	}
	defer masters.Close()
	if err := c.awaitIdentity(ctx, log, masters); err != nil || ctx.Err() != nil {
		return err
	}
	listener, err := daemon.Listen(c.Listen, "--listen")
	if err != nil {
		return err
	}
	log.Info("simulated node is up; it runs no containers", "name", c.Name, "api", c.Listen)
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error { return c.keepRenewed(ctx, log, masters, identity) })
	g.Go(func() error {
		return simnode.Run(ctx, simnode.Config{
			Name: c.Name, Version: c.Version, Labels: c.Label, Masters: masters, Listener: listener, TLS: identity.MutualTLS(pki.RoleMaster),
			Elections: filepath.Join(filepath.Dir(c.Data), "elections"),
		})
	})
	return g.Wait()
}
