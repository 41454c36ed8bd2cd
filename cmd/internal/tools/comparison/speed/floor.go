package main

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"

	"github.com/opencontainers/runtime-spec/specs-go"
	"golang.org/x/sync/errgroup"

	"github.com/berthdev/berth/cmd/internal/tools/bench/load"
	"github.com/berthdev/berth/cmd/internal/tools/comparison/box"
)

// floor runs the pods' program and seccomp profile under ctr or runc. It sets up no network and sends no probes.
type floor struct {
	*trial
	spec    string // This is containerd's specification of such a container, which runc gets too.
	created int
}

// startFloor runs one container, like the start of a cluster.
func startFloor(ctx context.Context, t *trial) (*floor, error) {
	if err := t.StartContainerd(ctx, "default"); err != nil {
		return nil, err
	}
	if err := t.Do(ctx, ctr, "container", "create", "--seccomp", box.Image, "spec", appProcess); err != nil {
		return nil, err
	}
	info, err := t.Run(ctx, ctr, "container", "info", "--spec", "spec")
	if err != nil {
		return nil, err
	}
	// runc creates its mount points in the root, so it gets a copy.
	if err := t.Do(ctx, "cp", "-a", t.ImageRoot, "root"); err != nil {
		return nil, err
	}
	f := &floor{trial: t, spec: info.Output}
	first := f.newContainers(1)
	if err := first.apply(ctx); err != nil {
		return nil, err
	}
	return f, first.delete(ctx)
}

func (f *floor) startContainer(ctx context.Context, name string, hostNetwork bool) error {
	if f.System == ctr {
		return f.Do(ctx, ctr, "run", "--detach", "--null-io", "--seccomp", fmt.Sprint("--net-host=", hostNetwork), box.Image, name, appProcess)
	}
	if err := f.writeBundle(name, hostNetwork); err != nil {
		return err
	}
	// The output is not captured, because the container would keep the pipes open.
	if err := f.Command(ctx, runc, "--log=runc.log", "run", "--detach", "--bundle", name, name).Run(); err != nil {
		return fmt.Errorf("runc cannot start %s; KEEP=1 keeps its log: %w", name, err)
	}
	return nil
}

func (f *floor) writeBundle(name string, hostNetwork bool) error {
	var spec specs.Spec
	if err := json.Unmarshal([]byte(f.spec), &spec); err != nil {
		return err
	}
	spec.Root.Path, spec.Linux.CgroupsPath = f.Path("root"), "/"+name
	spec.Linux.Namespaces = slices.DeleteFunc(spec.Linux.Namespaces, func(n specs.LinuxNamespace) bool {
		return hostNetwork && n.Type == specs.NetworkNamespace
	})
	text, err := json.Marshal(spec)
	if err != nil {
		return err
	}
	return f.Write(name+"/config.json", string(text))
}

// containers are the pods of the floor. A single one uses the box's network, so that the client can reach it.
type containers struct {
	floor *floor
	names []string
}

func (f *floor) newContainers(count int) containers {
	c := containers{floor: f}
	for range count {
		f.created++
		c.names = append(c.names, fmt.Sprint("c", f.created))
	}
	return c
}

func (c containers) url() string { return "http://" + box.Host + ":8080/" }

func (c containers) apply(ctx context.Context) error {
	var group errgroup.Group
	group.SetLimit(8)
	for _, name := range c.names {
		group.Go(func() error { return c.floor.startContainer(ctx, name, len(c.names) == 1) })
	}
	if err := group.Wait(); err != nil {
		return err
	}
	return c.floor.awaitProcesses(ctx, len(c.names), appProcess)
}

func (c containers) delete(ctx context.Context) error {
	return load.Each(ctx, len(c.names), func(i int) error {
		if c.floor.System == ctr {
			return c.floor.Do(ctx, ctr, "task", "rm", "--force", c.names[i])
		}
		return c.floor.Do(ctx, runc, "delete", "--force", c.names[i])
	})
}
