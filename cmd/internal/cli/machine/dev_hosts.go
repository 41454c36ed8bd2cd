//go:build linux || darwin

package machine

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"runtime"
	"strconv"

	"github.com/berthdev/berth/cluster/client"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/cli"
	"github.com/berthdev/berth/cmd/internal/daemon/noded"
	"github.com/berthdev/berth/cmd/internal/dev"
)

// locate sets Dir and Simulate to those of the cluster that a command is for. Without flags that is the user's
// simulated cluster if there is one, unless root has one with containers, or creates one. It reports whether it
// had to choose between the two.
func (d *DevCmd) locate(s *cli.Session, creates bool) (ambiguous bool) {
	own, _ := filepath.Abs(filepath.Join(filepath.Dir(client.ConfigPath(s.Environ)), "dev")) // the first use reports an error
	return d.choose(systemDevDir, own, os.Geteuid() == 0 && runtime.GOOS == "linux", creates)
}

// choose is locate with the default directories of the two kinds of cluster.
func (d *DevCmd) choose(system, own string, root, creates bool) (ambiguous bool) {
	has := func(dir string) bool {
		_, err := os.Stat(filepath.Join(dir, "dev.json"))
		return err == nil
	}
	named := func(dir string) bool {
		cluster, err := dev.Open(dir)
		return err == nil && d.Name != "" && cluster.File.Name == d.Name
	}
	switch {
	case d.Dir != "":
	case d.Simulate, named(own):
		d.Dir, d.Simulate = own, true
	case named(system), root && (creates || has(system)):
		d.Dir, ambiguous = system, !named(system) && has(own)
	case has(own), !root && !creates && !has(system):
		d.Dir = own
	default:
		d.Dir = system
	}
	cluster, err := dev.Open(d.Dir)
	d.Simulate = d.Simulate || err == nil && cluster.File.Simulated ||
		errors.Is(err, dev.ErrNone) && !root && !creates // then there is nothing that sudo would find
	return ambiguous
}

func (d *DevCmd) needRoot() error {
	if !d.Simulate && os.Geteuid() != 0 {
		return &object.Error{Code: object.CodeForbidden, Message: "a development cluster with containers needs root", Hint: "Run the command again with sudo, or add --simulate for a simulated cluster."}
	}
	return nil
}

func (d *DevCmd) open() (*dev.Cluster, error) {
	if err := d.needRoot(); err != nil {
		return nil, err
	}
	c, err := dev.Open(d.Dir)
	if errors.Is(err, dev.ErrNone) {
		return nil, &object.Error{Code: object.CodeNotFound, Message: "there is no development cluster in " + d.Dir,
			Hint: "Create one with sudo berth dev up, or with berth dev up --simulate. For one in another directory, use --dir or BERTH_DEV_DIR."}
	}
	if err != nil {
		return nil, err
	}
	return c, d.checkChosen(c)
}

// checkChosen returns an error if the flags are for another cluster than that of the directory.
func (d *DevCmd) checkChosen(c *dev.Cluster) error {
	e := &object.Error{Code: object.CodeInvalid, Hint: "Nothing was changed. Choose the cluster by its directory, with --dir."}
	switch {
	case d.Name != "" && d.Name != c.File.Name:
		e.Message = fmt.Sprintf("the development cluster in %s is named %s, not %s", d.Dir, c.File.Name, d.Name)
	case d.Simulate && !c.File.Simulated:
		e.Message = "the development cluster in " + d.Dir + " is not simulated"
	default:
		return nil
	}
	return e
}

// lock keeps other commands from changing the cluster until unlock is called.
func (d *DevCmd) lock(s *cli.Session) (unlock func(), err error) {
	if err := d.needRoot(); err != nil {
		return nil, err
	}
	if d.Simulate { // its parent also has the credentials of other clusters
		if err := os.MkdirAll(d.Dir, 0o700); err != nil {
			return nil, err
		}
	}
	return dev.Lock(s.Ctx, d.Dir, func() { fmt.Fprintln(s.Stderr, "Waiting for another command that changes this cluster.") })
}

// Run lists the hosts.
func (c *DevStatusCmd) Run(s *cli.Session, d *DevCmd) error {
	d.locate(s, false)
	cluster, err := d.open()
	if err != nil {
		return err
	}
	if c.JSON {
		return s.JSON(cluster.File)
	}
	rows := [][]string{{"HOST", "ROLE", "ADDRESS", "ZONE", "STATE", "PID", "LOG"}}
	for _, h := range cluster.File.Hosts {
		state, pid := "dead", "-"
		switch {
		case h.Process.Alive():
			state, pid = "running", strconv.Itoa(h.Process.PID)
		case h.Stopped:
			state = "stopped"
		}
		role, address := h.Role, h.Address
		if cluster.File.Simulated {
			if address = h.API(); role == dev.RoleNode {
				role = "simulated node"
			}
		}
		rows = append(rows, []string{h.Name, role, address, h.Zone, state, pid, cluster.LogFile(h)})
	}
	return s.Table(rows...)
}

// Run deletes the cluster.
func (c *DevDownCmd) Run(s *cli.Session, d *DevCmd) error {
	if d.locate(s, false) {
		return &object.Error{Code: object.CodeInvalid, Message: "there are two development clusters, a real one and a simulated one",
			Hint: "Choose the one to delete with --simulate or with --dir " + systemDevDir + "."}
	}
	unlock, err := d.lock(s)
	if err != nil {
		return err
	}
	defer unlock()
	s.EndsItself.Store(true)
	cluster, err := d.open()
	if object.IsCode(err, object.CodeNotFound) && !d.Simulate {
		if lost, lostErr := dev.Lost(d.Dir); lostErr == nil {
			cluster, err = lost, d.checkChosen(lost)
		}
	}
	if object.IsCode(err, object.CodeNotFound) {
		fmt.Fprintf(s.Stdout, "There is no development cluster in %s. For one in another directory, use --dir or BERTH_DEV_DIR.\n", d.Dir)
		return nil
	}
	if err != nil {
		return err
	}
	if err := cluster.Down(s.Ctx, func(what string) { fmt.Fprintln(s.Stdout, " ", what) }, noded.Sweep); err != nil {
		return fmt.Errorf("%w\nThe cluster is only partly deleted; run berth dev down again", err)
	}
	if err := forget(client.ConfigPath(s.Environ), cluster.Dir); err != nil {
		return err
	}
	if !cluster.File.Simulated {
		shareWithSudoUser(s, devLogin{Name: cluster.File.Name})
	}
	fmt.Fprintln(s.Stdout, "The cluster is deleted.")
	return nil
}

// withHost calls do for a host, while no other command changes the cluster.
func (d *DevCmd) withHost(s *cli.Session, name string, do func(*cli.Session, *dev.Cluster, *dev.Host) error) error {
	d.locate(s, false)
	unlock, err := d.lock(s)
	if err != nil {
		return err
	}
	defer unlock()
	s.EndsItself.Store(true)
	cluster, err := d.open()
	if err != nil {
		return err
	}
	h, err := cluster.Host(name)
	if err != nil {
		return &object.Error{Code: object.CodeNotFound, Message: err.Error()}
	}
	return do(s, cluster, h)
}

// Run stops a host.
func (c *DevStopCmd) Run(s *cli.Session, d *DevCmd) error {
	return d.withHost(s, c.Host, c.stop)
}

func (c *DevStopCmd) stop(s *cli.Session, cluster *dev.Cluster, h *dev.Host) error {
	if c.Kill {
		if err := cluster.Kill(h, noded.Sweep); err != nil {
			return err
		}
		if err := cluster.Routes(); err != nil {
			return err
		}
		fmt.Fprintf(s.Stdout, "%s has lost power.\n", h.Name)
		return nil
	}
	ctx, cancel := context.WithTimeout(s.Ctx, devUpTimeout)
	defer cancel()
	if err := cluster.Stop(ctx, h, noded.Sweep); err != nil {
		return err
	}
	if err := cluster.Routes(); err != nil {
		return err
	}
	fmt.Fprintf(s.Stdout, "%s is stopped.\n", h.Name)
	return nil
}

// Run starts a host again, with its certificate.
func (c *DevStartCmd) Run(s *cli.Session, d *DevCmd) error {
	return d.withHost(s, c.Host, c.start)
}

func (c *DevStartCmd) start(s *cli.Session, cluster *dev.Cluster, h *dev.Host) error {
	h.Stopped = false
	if err := connectHosts(s.Ctx, cluster); err != nil {
		return err
	}
	up := devUp{s: s, cluster: cluster}
	if !up.joined(h) {
		return &object.Error{Code: object.CodeInvalid, Message: "host " + h.Name + " has never joined the cluster", Hint: "Run: berth dev up"}
	}
	if err := up.start(s.Ctx, h); err != nil {
		return err
	}
	if err := cluster.Routes(); err != nil {
		return err
	}
	fmt.Fprintf(s.Stdout, "%s is running.\n", h.Name)
	return nil
}

// Run relays until ctx ends.
func (c *DevRelayCmd) Run(s *cli.Session) error {
	return dev.Relay(s.Ctx, c.Sockets, slog.New(slog.NewTextHandler(s.Stderr, nil)))
}
