package machine

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"

	"github.com/berthdev/berth/cmd/internal/cli"
	"github.com/berthdev/berth/cmd/internal/machines"
	"github.com/berthdev/berth/node/proxy"
)

const (
	// guardPeriod is how often a service restores the rules, which the reload of a firewall can delete.
	guardPeriod = 5 * time.Second
	// guardTimeout keeps a hanging iptables from holding the lock.
	guardTimeout = 30 * time.Second
)

// Run writes the rules of the machine's file, or removes them if there is none.
func (c *ClusterGuardCmd) Run(s *cli.Session) error {
	if err := requireRoot(); err != nil {
		return err
	}
	return (&portGuard{settings: c.Settings}).ensure(s.Ctx)
}

// keepPortsGuarded writes the rules before a system service listens, and keeps them in place while it runs. A failure
// does not stop the service, whose ports still require credentials.
func keepPortsGuarded(s *cli.Session, log *slog.Logger) {
	if s.Env("FLAGS") == "" { // the units export it
		return
	}
	g := &portGuard{settings: "/etc/berth"}
	failing := false
	check := func() {
		if !pathExists(g.file()) {
			return
		}
		err := g.ensure(s.Ctx)
		if err != nil && !failing && s.Ctx.Err() == nil {
			log.Error("cannot close Berth's ports to other machines", "error", err)
		}
		failing = err != nil
	}
	check()
	go func() {
		for tick := time.Tick(guardPeriod); ; {
			select {
			case <-s.Ctx.Done():
				return
			case <-tick:
				check()
			}
		}
	}()
}

// portGuard applies the file that berth apply has written.
type portGuard struct {
	settings string
	rules    proxy.PortGuard
}

func (g *portGuard) file() string { return filepath.Join(g.settings, machines.GuardFile) }

// ensure holds a lock, because the master, the agent and an apply all write the same rules.
func (g *portGuard) ensure(ctx context.Context) error {
	lock, err := os.OpenFile("/run/berth-ports.lock", os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return err
	}
	defer lock.Close()
	if err := unix.Flock(int(lock.Fd()), unix.LOCK_EX); err != nil {
		return err
	}
	ports, err := g.read()
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, guardTimeout)
	defer cancel()
	return g.rules.Ensure(ctx, ports)
}

func (g *portGuard) read() (ports []proxy.GuardedPort, _ error) {
	text, err := os.ReadFile(g.file())
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	var guard machines.Guard
	if err := json.Unmarshal(text, &guard); err != nil {
		return nil, fmt.Errorf("%s is damaged, so apply the machine blocks again: %w", g.file(), err)
	}
	for _, port := range guard.Ports.List() {
		ports = append(ports, proxy.GuardedPort{Port: port, From: guard.Sources(port)})
	}
	return ports, nil
}

// remove deletes the file and its rules, if the machine has them.
func (g *portGuard) remove(ctx context.Context) error {
	if !pathExists(g.file()) {
		return nil
	}
	if err := os.Remove(g.file()); err != nil {
		return err
	}
	return g.ensure(ctx)
}
