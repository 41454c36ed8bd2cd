package scale

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"time"

	"github.com/berthdev/berth/cmd/internal/tools/bench/lab"
	"github.com/berthdev/berth/cmd/internal/tools/bench/table"
)

// inDevCluster calls do with a development cluster of three masters and some nodes, and the processes of the
// nodes' agents. The cluster's bridge is in the benchmark's network namespace, so it has no outside link. Where
// containers cannot run, it records that for the figures instead.
func (t *trial) inDevCluster(ctx context.Context, nodes int, figures []figure, do func(c *cluster, agents lab.Group) error) error {
	if _, err := exec.LookPath("containerd"); err != nil || !t.Privileged {
		for _, f := range figures {
			t.put(f, table.Value{State: table.Skipped, Reason: "needs root, containerd"})
		}
		return nil
	}
	return t.inBed(func(c *cluster) error {
		dev := func(ctx context.Context, args ...string) (lab.Result, error) {
			return c.berth(ctx, append([]string{"dev", "--dir", c.Path("dev"), "--name", devName()}, args...)...)
		}
		if err := c.Write("resolv.conf", ""); err != nil {
			return err
		}
		c.Defer(func() error {
			ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), cleanupLimit)
			defer cancel()
			_, err := dev(ctx, "down")
			return err
		})
		_, err := dev(ctx, "up", "--masters=3", fmt.Sprint("--nodes=", nodes), "--resolv-conf", c.Path("resolv.conf"),
			"--subnet=10.150.0.0/24", "--pods=10.151.0.0/16", "--services=10.152.0.0/16")
		if err != nil {
			return err
		}
		status, err := dev(ctx, "status", "--json")
		if err != nil {
			return err
		}
		agents, err := c.adoptHosts(status.Output)
		if err != nil {
			return err
		}
		if err := c.connect(""); err != nil {
			return err
		}
		if err := c.awaitQuietBriefly(ctx); err != nil {
			return err
		}
		return do(c, agents)
	})
}

const cleanupLimit = 2 * time.Minute

// devName is the name of the development cluster, which differs from that of any other run on this machine.
func devName() string { return fmt.Sprintf("sc%x", os.Getpid()) }

// adoptHosts records the masters in the output of berth dev status, and returns the processes of the agents.
func (c *cluster) adoptHosts(status string) (agents lab.Group, err error) {
	var dev struct {
		Hosts []struct {
			Name, Role string
			Process    struct{ PID int }
		}
	}
	if err := json.Unmarshal([]byte(status), &dev); err != nil {
		return nil, fmt.Errorf("berth dev status: %w", err)
	}
	for _, h := range dev.Hosts {
		if h.Role == "master" {
			c.masters, c.names = append(c.masters, h.Process.PID), append(c.names, h.Name)
		} else {
			agents = append(agents, h.Process.PID)
		}
	}
	if len(agents) == 0 || slices.Contains(agents, 0) || slices.Contains(c.masters, 0) {
		return nil, errors.New("berth dev status does not show a process for each host")
	}
	return agents, nil
}

const (
	webImage = "localhost/web:1"
	webPod   = `pod {
    grace = "1s"

    container "a" {
      image = "` + webImage + `"
      pull  = "never"
      port "http" { port = 8080 }
      readiness {
        http {
          port = "http"
          path = "/healthz"
        }
      }
    }
  }`
)

// applyToReady compares the wall-clock time of an apply that starts one pod with that of ctr run on the same
// containerd. The two take turns, and the medians count.
func applyToReady(ctx context.Context, t *trial) error {
	f := figure{"time", "ms", &table.Goal{Limit: 1.6, Of: table.OfPeer}}
	filtered := figure{work: "the same, beside ctr run --seccomp", unit: "ms"} // pods have a seccomp filter, too
	return t.inDevCluster(ctx, 1, []figure{f}, func(c *cluster, _ lab.Group) error {
		archive, err := c.importWebImage(ctx)
		if err != nil {
			return err
		}
		var containers *ctr
		if t.measuresPeer("ctr", f) {
			if containers, err = newCtr(ctx, c.Bed, archive); err != nil {
				return err
			}
		}
		var ours, theirs, theirsFiltered []float64
		err = c.profile(ctx, "", func() error {
			for i := range max(t.size(15), 3) {
				took, err := c.startOnePod(ctx, fmt.Sprint("r", i))
				if ours = append(ours, milliseconds(took)); err == nil && containers != nil {
					took, err = containers.runOnce(ctx)
					theirs = append(theirs, milliseconds(took))
				}
				if err == nil && containers != nil {
					took, err = containers.runOnce(ctx, "--seccomp")
					theirsFiltered = append(theirsFiltered, milliseconds(took))
				}
				if err != nil {
					return err
				}
			}
			return nil
		})
		if err != nil {
			return err
		}
		if t.put(f, measured(median(ours))); containers != nil {
			t.putPeer("ctr", f, measured(median(theirs)))
			t.put(filtered, measured(median(ours)))
			t.putPeer("ctr", filtered, measured(median(theirsFiltered)))
		}
		return nil
	})
}

// importWebImage builds the demo's server, imports it on the node, and returns the path of its archive.
func (c *cluster) importWebImage(ctx context.Context) (string, error) {
	program, archive := c.Path("web"), c.Path("web.tar")
	build := exec.CommandContext(ctx, "go", "build", "-trimpath", "-o", program, "./examples/shop/web")
	build.Env = append(os.Environ(), "CGO_ENABLED=0", "GOTMPDIR="+c.Path())
	if out, err := build.CombinedOutput(); err != nil {
		return "", fmt.Errorf("cannot build the demo's server: %w\n%s", err, out)
	}
	if _, err := c.berth(ctx, "image", "pack", program, "--tag", webImage, "--out", archive); err != nil {
		return "", err
	}
	_, err := c.berth(ctx, "image", "import", archive)
	return archive, err
}

// pauseAfterRemoval lets containerd finish the removal of a container before the next one is measured.
const pauseAfterRemoval = 300 * time.Millisecond

// startOnePod returns the duration of the apply of a new stack, which it then destroys.
func (c *cluster) startOnePod(ctx context.Context, name string) (time.Duration, error) {
	r, err := c.apply(ctx, name, hclBlock("deployment", name, "replicas = 1", webPod), "--pin-images=cluster")
	if err != nil {
		return 0, err
	}
	if _, err := c.berth(ctx, "-C", name, "destroy", "--auto-approve"); err != nil {
		return 0, err
	}
	return r.Wall, lab.Sleep(ctx, pauseAfterRemoval)
}

// ctr is containerd's client, in its own namespace of the containerd of a development cluster.
type ctr struct {
	bed    *lab.Bed
	socket string
}

func newCtr(ctx context.Context, bed *lab.Bed, archive string) (*ctr, error) {
	c := &ctr{bed: bed}
	err := filepath.WalkDir(bed.Path("dev"), func(path string, _ fs.DirEntry, _ error) error {
		if filepath.Base(path) != "containerd.sock" {
			return nil
		}
		c.socket = path
		return fs.SkipAll
	})
	if err != nil || c.socket == "" {
		return nil, errors.Join(err, errors.New("the development cluster has no socket of containerd"))
	}
	_, err = c.run(ctx, "images", "import", archive)
	return c, err
}

func (c *ctr) run(ctx context.Context, args ...string) (lab.Result, error) {
	return c.bed.Run(ctx, "ctr", append([]string{"--address", c.socket, "--namespace", "compare"}, args...)...)
}

// runOnce returns the time that starting a container takes, and removes the container. An interrupt takes
// effect only afterwards, so that no container is left behind.
func (c *ctr) runOnce(ctx context.Context, flags ...string) (time.Duration, error) {
	steady, cancel := context.WithTimeout(context.WithoutCancel(ctx), cleanupLimit)
	defer cancel()
	r, runErr := c.run(steady, slices.Concat([]string{"run"}, flags, []string{"--detach", "--null-io", "--cgroup", "/" + devName() + "-ctr", "--runc-root", c.bed.Path("runc"), webImage, "c"})...)
	_, taskErr := c.run(steady, "task", "rm", "--force", "c")
	_, containerErr := c.run(steady, "container", "rm", "c")
	return r.Wall, errors.Join(runErr, taskErr, containerErr, lab.Sleep(ctx, pauseAfterRemoval))
}
