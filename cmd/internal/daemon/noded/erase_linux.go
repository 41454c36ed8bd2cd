package noded

import (
	"context"
	"errors"
	"io/fs"
	"net/netip"
	"os"
	"path/filepath"
	"syscall"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/daemon"
	"github.com/berthdev/berth/node/firewalld"
	"github.com/berthdev/berth/node/network"
	"github.com/berthdev/berth/node/proxy"
	"github.com/berthdev/berth/node/runtime"
	"github.com/berthdev/berth/node/volume"
)

// VolumeDir returns the directory with the data of the node's persistent volumes.
func (c *Config) VolumeDir() string { return filepath.Join(c.Data, "agent", "data") }

// HasVolumes reports whether anything is in VolumeDir.
func (c *Config) HasVolumes() bool {
	entries, _ := os.ReadDir(c.VolumeDir()) // it is created with the first volume
	return len(entries) > 0
}

// HasNetwork reports whether an agent has got a pod range, so that the machine may have its links and rules.
func (c *Config) HasNetwork() bool {
	given, err := c.readNetwork()
	return err == nil && given.Range.IsValid()
}

// Dismantle removes the processes, mounts, links and firewall rules that a stopped agent has left. It needs no masters.
func (c *Config) Dismantle(ctx context.Context) error {
	c.newEntrance(c.logger()).leave(false) // ends a stand-in
	containers := c.containers()
	containers.Logger = c.logger()
	if err := runtime.Purge(ctx, containers); err != nil {
		return err
	}
	if err := volume.UnmountAll(filepath.Join(c.Data, "volumes")); err != nil {
		return err
	}
	given, err := c.readNetwork()
	if err != nil || !given.Range.IsValid() {
		return err
	}
	return c.removeNetwork(ctx, given)
}

func (c *Config) removeNetwork(ctx context.Context, given nodeNetwork) error {
	firewall := newNodeFirewall(c, given.Range, c.logger())
	defer firewall.zones.Close()
	if all, ok := object.Prefix(given.Network.Pods); ok {
		_, _ = firewall.zones.Open(ctx, firewalld.Opening{Pods: all}) // Purge removes only what it knows, and reports errors
	}
	rules := errors.Join(firewall.Purge(), new(proxy.Policies).Purge(), new(proxy.Services).Purge(), new(proxy.HostPorts).Purge(), new(proxy.Masquerade).Purge())
	pods, routes, err := c.openNetwork(given, netip.Addr{}, firewall)
	if _, used := errors.AsType[*network.RangeInUse](err); used {
		return rules // the agent could not create its links either
	}
	if err != nil {
		return err
	}
	defer pods.Close()
	defer routes.Close()
	return errors.Join(rules, routes.Purge(), pods.Purge())
}

// Erase deletes the keys, images and logs of a node after Dismantle, and on request the data of its volumes.
func (c *Config) Erase(volumes bool) error {
	agentDir := filepath.Dir(c.VolumeDir())
	entries, err := os.ReadDir(agentDir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	for _, e := range entries {
		if path := filepath.Join(agentDir, e.Name()); volumes || path != c.VolumeDir() {
			if err := daemon.Empty(path); err != nil {
				return err
			}
		}
	}
	_ = syscall.Rmdir(c.VolumeDir()) // only empty directories go, and no link to another disk
	_ = syscall.Rmdir(agentDir)
	return daemon.Erase(c.Data, "containers", "volumes", "ingress", "restic", "network")
}
