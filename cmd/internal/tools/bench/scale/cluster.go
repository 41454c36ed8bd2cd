package scale

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/berthdev/berth/cluster/client"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/tools/bench/lab"
	"github.com/berthdev/berth/cmd/internal/tools/bench/load"
)

// shape describes a cluster with simulated nodes.
type shape struct {
	masters, nodes int
	mode           load.Mode
	delay          time.Duration // until a pod is ready
	flags          []string      // additional flags of the masters
}

// cluster is a running cluster of the trial's binary.
type cluster struct {
	*lab.Bed
	trial *trial

	masters lab.Group
	names   []string       // of the masters, in the same order
	daemons []*lab.Process // the masters again, unless this is a development cluster
	nodes   load.Fleet
	size    int // the number of simulated nodes

	config client.Config
	admin  *client.Client

	knownPods int // as of the latest call of placed
}

// inBed calls do with a cluster that has no masters yet, but can run commands.
func (t *trial) inBed(do func(*cluster) error) error {
	return lab.Within(func(bed *lab.Bed) error {
		bed.Setenv("BERTH_CONFIG", bed.Path("config"))
		bed.Setenv("BERTH_PIN_IMAGES", "off")
		bed.Setenv("BERTH_INPUT", "0")
		bed.Setenv("CHECKPOINT_DISABLE", "1") // the update check of HashiCorp's programs
		return do(&cluster{Bed: bed, trial: t})
	})
}

// inCluster calls do with a new cluster whose nodes have joined.
func (t *trial) inCluster(ctx context.Context, s shape, do func(*cluster) error) error {
	return t.inBed(func(c *cluster) error {
		if err := c.startMasters(ctx, s); err != nil {
			return err
		}
		if err := c.startNodes(ctx, s); err != nil {
			return err
		}
		if err := c.awaitQuietBriefly(ctx); err != nil {
			return err
		}
		if err := do(c); err != nil {
			return errors.Join(err, c.mastersErr())
		}
		return nil
	})
}

// berth runs the command line.
func (c *cluster) berth(ctx context.Context, args ...string) (lab.Result, error) {
	return c.Run(ctx, c.trial.berth, args...)
}

func (c *cluster) startMasters(ctx context.Context, s shape) error {
	flags := s.flags
	if s.mode == load.RegisterOnly {
		flags = append(slices.Clone(flags), "--node-timeout=24h")
	}
	first := lab.Address()
	if err := c.startMaster(ctx, first, "", slices.Concat(flags, []string{"--bootstrap", "--pods=10.0.0.0/10"})); err != nil {
		return err
	}
	c.Setenv("BERTH_ADDR", first)
	if _, err := c.berth(ctx, "login", "--local", "--data", c.Path(c.names[0])); err != nil {
		return err
	}
	if err := c.connect(first); err != nil {
		return err
	}
	token, err := c.token(ctx, object.RoleMaster)
	if err != nil {
		return err
	}
	addresses := first
	for range s.masters - 1 {
		address := lab.Address()
		if err := c.startMaster(ctx, address, token, slices.Concat(flags, []string{"--join", first})); err != nil {
			return err
		}
		addresses += "," + address
	}
	c.Setenv("BERTH_ADDR", addresses)
	if err := c.connect(addresses); err != nil {
		return err
	}
	return lab.Until(ctx, 50*time.Millisecond, func() (bool, error) {
		list, err := c.admin.Masters(ctx)
		voters := slices.DeleteFunc(list, func(m object.Master) bool { return !m.Voter })
		return len(voters) == s.masters, errors.Join(err, c.mastersErr())
	})
}

func (c *cluster) startMaster(ctx context.Context, address, token string, flags []string) error {
	name := fmt.Sprint("m", len(c.masters)+1)
	// It runs until the bed ends, so that its memory can still be read after the work was stopped.
	cmd := c.Command(context.WithoutCancel(ctx), c.trial.berth,
		append([]string{"master", "run", "--name", name, "--data", c.Path(name), "--listen", address, "--raft", lab.Address()}, flags...)...)
	cmd.Env = append(cmd.Env, "BERTH_JOIN_TOKEN="+token)
	p, err := c.Start(name, cmd)
	if err != nil {
		return err
	}
	c.masters, c.names, c.daemons = append(c.masters, p.PID), append(c.names, name), append(c.daemons, p)
	return lab.Until(ctx, 20*time.Millisecond, func() (bool, error) {
		log, err := os.ReadFile(p.Log)
		return bytes.Contains(log, []byte("master is up")), errors.Join(err, p.Err())
	})
}

// mastersErr returns an error if a master has ended.
func (c *cluster) mastersErr() error {
	var errs []error
	for _, p := range c.daemons {
		errs = append(errs, p.Err())
	}
	return errors.Join(errs...)
}

// connect creates the administrator's client. Without addresses it uses those of the client configuration.
func (c *cluster) connect(addresses string) (err error) {
	env := map[string]string{"BERTH_CONFIG": c.Path("config"), "BERTH_ADDR": addresses}
	if c.config, err = client.Load("", func(name string) string { return env[name] }); err != nil {
		return err
	}
	c.admin, err = client.New(c.config)
	return err
}

func (c *cluster) token(ctx context.Context, role object.Role) (string, error) {
	issued, err := c.admin.CreateToken(ctx, object.TokenRequest{Role: role})
	return issued.Token, err
}

// startNodes starts the simulated nodes, and returns when all have joined.
func (c *cluster) startNodes(ctx context.Context, s shape) error {
	_, err := c.addNodes(ctx, load.Nodes{Mode: s.mode, Count: s.nodes, Delay: s.delay})
	return err
}

// addNodes starts further simulated nodes, and returns them when all have joined.
func (c *cluster) addNodes(ctx context.Context, nodes load.Nodes) (added load.Fleet, err error) {
	nodes.Masters, nodes.First = c.config.Addrs, c.size
	if nodes.Token, err = c.token(ctx, object.RoleNode); err != nil {
		return added, err
	}
	if added, err = load.StartFleet(context.WithoutCancel(ctx), c.Bed, nodes); err != nil {
		return added, err
	}
	c.nodes, c.size = c.nodes.With(added), c.size+nodes.Count
	_, err = added.Await(ctx, func(n load.Counts) bool { return n.Joined == nodes.Count })
	return added, err
}

// awaitQuiet returns when the masters have written nothing for half a second, and have sent the nodes little
// more than the answers to their heartbeats.
func (c *cluster) awaitQuiet(ctx context.Context) error {
	const idleBytesPerNode = 500
	var index, received uint64
	return lab.Until(ctx, 500*time.Millisecond, func() (bool, error) {
		status, statusErr := c.admin.Status(ctx) // overloaded masters may not answer
		total, err := c.nodes.Received()
		quiet := statusErr == nil && status.Index == index && total-received <= uint64(c.size*idleBytesPerNode)
		index, received = status.Index, total
		return quiet, errors.Join(err, c.mastersErr())
	})
}

// awaitQuietBriefly is awaitQuiet before a measurement, which also begins if the masters never calm down.
func (c *cluster) awaitQuietBriefly(ctx context.Context) error {
	_, err := lab.Bounded(ctx, c.trial.limit(20*time.Second), c.awaitQuiet)
	return err
}

// leaderChanges returns how many elections were won after that of the first master. It reads the logs, because
// masters that keep losing their leader may not answer requests.
func (c *cluster) leaderChanges() (int, error) {
	const message = "entering leader state"
	won := 0
	for _, p := range c.daemons {
		log, err := os.ReadFile(p.Log)
		if err != nil {
			return 0, err
		}
		won += strings.Count(string(log), message)
	}
	if won == 0 {
		return 0, fmt.Errorf("cannot count leader changes: no master has logged %q", message)
	}
	return won - 1, nil
}
