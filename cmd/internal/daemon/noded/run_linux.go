package noded

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"log/slog"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"runtime/debug"
	"slices"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"golang.org/x/sync/errgroup"

	"github.com/berthdev/berth/cluster/client"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/pki"
	"github.com/berthdev/berth/cmd/internal/daemon"
	"github.com/berthdev/berth/cmd/internal/image/registries"
	"github.com/berthdev/berth/node/agent"
	"github.com/berthdev/berth/node/network"
	"github.com/berthdev/berth/node/podidentity"
	"github.com/berthdev/berth/node/probe"
	"github.com/berthdev/berth/node/proxy"
	"github.com/berthdev/berth/node/runtime"
	"github.com/berthdev/berth/node/storage"
	"github.com/berthdev/berth/node/volume"
)

// Run joins the cluster if the data directory is empty, and then runs the node until ctx ends.
func Run(ctx context.Context, c Config) error {
	debug.SetGCPercent(100)
	go daemon.ReleaseIdleMemory(ctx)
	if os.Geteuid() != 0 {
		return &object.Error{Code: object.CodeForbidden, Message: "a node needs root: it runs containers and configures their network", Hint: "Run it again with sudo, or as a service."}
	}
	return daemon.RunUnlessDuplicate(c.Data, object.RoleNode, func() error { return c.run(ctx) })
}

func (c *Config) run(ctx context.Context) error {
	log := daemon.NewLogger(c.Log, c.LogFormat, c.LogLevel)
	if len(c.Join) == 0 {
		return &object.Error{Code: object.CodeInvalid, Message: "no masters to join", Hint: "Set them with --join HOST:PORT,HOST:PORT."}
	}
	if c.followsAddress = c.Advertise == AdvertiseAuto; c.followsAddress {
		if c.Advertise = c.detectAddress(ctx); c.Advertise == "" {
			return &object.Error{Code: object.CodeUnavailable, Message: "this machine has no route to the masters, so its address is unknown", Hint: "Connect it to the network, or set an address with --advertise."}
		}
	}
	if err := daemon.Identify(&c.Name, &c.Advertise, c.Listen); err != nil {
		return err
	}
	c.State = c.state()
	c.machine = c.identifyMachine(daemon.OnHost(c.Advertise, c.Listen))
	ctx, release := untilPowerDown(ctx)
	defer release()
	identity, masters, err := c.Connect(ctx)
	if err != nil {
		return err
	}
	defer masters.Close()
	if !c.hasRunningPods() { // otherwise the agent has to run, either to serve them or to stop them
		if err := c.awaitIdentity(ctx, log, masters); err != nil || ctx.Err() != nil {
			return err
		}
	}
	entry := c.newEntrance(log)
	defer entry.sockets.Close()
	listener, err := daemon.Listen(c.Listen, "--listen")
	if err != nil {
		return err
	}
	defer listener.Close()
	return c.serve(ctx, log, masters, identity, listener, entry)
}

// state returns the directory of sockets and mounts.
func (c *Config) state() string { return cmp.Or(c.State, filepath.Join(c.Data, "run")) }

// sandboxes returns the namespaces of the node's pods.
func (c *Config) sandboxes() runtime.Sandboxes {
	return runtime.Sandboxes{Dir: filepath.Join(c.state(), "ns")}
}

// hasRunningPods reports whether an earlier agent may have left pods running since the machine was booted.
func (c *Config) hasRunningPods() bool {
	pods, err := c.sandboxes().Pods()
	return err != nil || slices.ContainsFunc(pods, c.sandboxes().Alive)
}

// containers returns the settings of the runtime.
func (c *Config) containers() runtime.Config {
	return runtime.Config{
		Root: filepath.Join(c.Data, "containers"), State: c.state(),
		Socket: c.ContainerdSocket, RuntimeBinary: c.Runtime, Insecure: c.Insecure, Registries: c.RegistryConfig, CDIDirs: c.CDIDir,
		Login: func(ctx context.Context, repository string) (string, string, error) {
			l, err := registries.LoginFrom(ctx, c.RegistryAuth, repository)
			return l.Username, l.Password, err
		},
	}
}

// Sweep removes the remains of a killed node whose data will be deleted.
func Sweep(data string) error {
	return runtime.Sweep((&Config{Data: data}).containers())
}

// serve opens the runtime, the network and the storage, and runs the agent with them.
func (c *Config) serve(ctx context.Context, log *slog.Logger, masters *client.Client, identity *pki.Identity, listener net.Listener, entry *entrance) error {
	untilClosed, closed := context.WithCancel(context.WithoutCancel(ctx))
	defer closed()
	cfg := c.containers()
	cfg.Logger = log
	containers, err := runtime.Open(ctx, cfg)
	if err != nil {
		return err
	}
	defer containers.Close()
	address := c.machine.Address
	status := func(podRange string) (object.NodeStatus, error) {
		return agent.Machine(agent.Capacity{CPU: c.CPU, Memory: c.Memory}, c.Version, address, podRange, c.withHTTPPorts(containers.Attributes()))
	}
	given, err := c.nodeNetwork(ctx, log, masters, status)
	if ctx.Err() != nil {
		return nil // the node was stopped while it waited
	}
	if err != nil {
		return err
	}
	own, err := c.own(ctx)
	if err != nil {
		return err
	}
	firewall := newNodeFirewall(c, given.Range, log)
	defer firewall.zones.Close()
	firewall.apiPort = listener.Addr().(*net.TCPAddr).Port
	pods, routes, err := c.openNetwork(given, own, firewall)
	if err != nil {
		return c.refuse(ctx, masters, status, err)
	}
	defer pods.Close()
	defer routes.Close()
	masquerade := &proxy.Masquerade{Range: given.Range, Keep: proxy.ClusterRanges(&given.Network)}
	volumes, err := volume.Open(filepath.Join(c.Data, "volumes"))
	if err != nil {
		return err
	}
	// Mounts are below the directory whose mounts are removed before any files of the node.
	data, err := storage.Open(c.VolumeDir(), filepath.Join(c.State, "volumes"))
	if err != nil {
		return err
	}
	is, err := status(given.Range.String())
	if err != nil {
		return err
	}
	registry := prometheus.NewRegistry()
	bridge, resolver := "", own
	built, ok := pods.(*network.Network)
	if ok {
		bridge, resolver = built.Bridge(), built.Gateway()
		firewall.pods = built
	}
	firewall.resolver = resolver
	tools, end, err := c.tools(log, masters, registry, given, bridge, resolver, firewall, entry)
	if err != nil {
		return err
	}
	defer end()
	listener, ownTLS := (&callers{masters: masters}).guard(masters.WithTunnels(listener, c.Name, log), identity.MutualTLS(pki.RoleMaster, string(object.RoleAdmin), pki.RoleNode))
	claiming := newClaimingClient(masters)
	config := agent.Config{
		Node: c.Name, Dir: filepath.Join(c.Data, "agent"), Labels: c.Label, Status: is,
		Masters: claiming, Runtime: containers, Limiter: containers, Devices: containers.Devices, Sandboxes: c.sandboxes(), Network: pods, Volumes: volumes, Storage: data, Identities: podidentity.Issuer{Masters: masters},
		Listeners: network.Listeners,
		Prober:    prober{probe.New(0)}, Firewall: masquerade, Check: func() error { return errors.Join(routes.Check(), conntrackFull(proxy.Conntrack())) }, Connections: network.Connections, LeaveTime: c.LeaveTimeout.D(), Guard: tools, Traffic: tools.ingress.Traffic, Visited: tools.visited, Resolver: func() netip.Addr { return resolver }, Metrics: registry,
		Requests: tools.ingress.Requests, Paths: tools.ingress.TakePaths, AccessLogs: filepath.Join(c.Data, "ingress"),
		Tools:     slices.Concat([]agent.NamedTool{{Name: "routes", NetworkTool: routes}, {Name: "masquerade", NetworkTool: proxy.Following{Masquerade: masquerade}}, {Name: "firewall", NetworkTool: firewall}}, tools.list),
		Disturbed: firewall.disturbed, Listener: listener, TLS: ownTLS, Logger: log,
	}
	config.NetworkStatus = func() object.NodeNetwork { return entry.withIngress(routes.Status()) }
	machine := &survey{Config: c}
	go machine.watchDisk(untilClosed)
	config.CompleteUsage = machine.complete
	config.Backups = backups{masters: masters, data: data, cache: filepath.Join(c.Data, "restic")}
	config.Imports, config.ImageSources = containers, masters
	config.Moves, config.NodeTLS = data, func(node string) *tls.Config { return identity.ClientTLS(pki.RoleNode, node) }
	if ok { // CNI plugins implement host ports themselves
		config.HostPorts = &proxy.HostPorts{Range: given.Range, Bridge: bridge}
	}
	a, err := agent.New(config)
	if err != nil {
		return err
	}
	log.Info("node is up", "name", c.Name, "api", address, "pods", given.Range)
	// The agent is ended by Purge or Halt, or by its context, which leaves the pods running.
	purge, kept := false, false
	var duplicate error
	running, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer cancel()
	g, gctx := errgroup.WithContext(running)
	g.Go(func() error {
		defer cancel()
		return a.Run(gctx)
	})
	g.Go(func() error {
		firewall.watch(gctx)
		return nil
	})
	g.Go(func() error {
		select {
		case <-ctx.Done():
			purge = c.stop(ctx, log, a, func() { kept = true; cancel() })
		case duplicate = <-claiming.refused:
			log.Error("stopping the pods on this machine", "error", duplicate)
			a.Halt()
		case <-gctx.Done():
		}
		return nil
	})
	g.Go(func() error {
		collectGarbage(gctx, log, containers, a, masters)
		return nil
	})
	g.Go(func() error { return c.watchAddress(gctx, own) })
	g.Go(func() error {
		if err := routes.Probe(gctx); err != nil {
			log.Error("the paths to other nodes are not tested", "error", err)
		}
		return nil
	})
	g.Go(func() error { return c.keepRenewed(gctx, log, masters, identity) })
	err = g.Wait()
	if duplicate != nil {
		entry.leave(false)
		return errors.Join(duplicate, err)
	}
	if kept {
		go a.RenewLeases(untilClosed) // the ingress has yet to finish its requests
	}
	entry.leave(kept || ctx.Err() == nil)
	// Only a requested stop ends the pods: a node that fails leaves them to the next agent.
	if purge {
		stop, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Minute)
		defer cancel()
		if purgeErr := errors.Join(data.Close(), containers.Purge(stop)); err == nil {
			err = purgeErr
		}
	}
	return err
}

// prober adapts probe.Prober to the agent's interface.
type prober struct{ *probe.Prober }

func (p prober) Watch(ctx context.Context, key, address string, x object.Probe, exec func(context.Context, []string) error, verdict func(bool, string)) {
	p.Prober.Watch(ctx, key, address, x, exec, verdict)
}
