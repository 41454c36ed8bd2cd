package noded

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"net/netip"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/timing"
	"github.com/berthdev/berth/cmd/internal/daemon/noded/internal/handover"
	"github.com/berthdev/berth/node/agent"
	"github.com/berthdev/berth/node/dns"
	"github.com/berthdev/berth/node/ingress"
)

// Limits of the ingress's access log: the size of a file, and the number of old files.
const (
	accessLogMegabytes = 64
	accessLogFiles     = 5
)

// entranceConfig has the settings that an agent and its stand-in share.
type entranceConfig struct {
	Node, Data, State, ResolvConf string
	API                           string // where the agent listens
	Always                        bool   // serve ingresses without the label
	HTTP, HTTPS                   []string
	Resolver, Gateway             netip.Addr
	LogFormat                     string
	LogLevel                      slog.Level
}

// entrance is the DNS server and the ingress: the parts of a node whose traffic needs a process.
type entrance struct {
	cfg     entranceConfig
	log     *slog.Logger
	sockets handover.Sockets
	clients dns.Clients
	names   *dns.Server
	ingress *ingress.Role
	access  io.Closer
	resumes bool // an earlier agent has left sockets or pods, so the machine has not just booted

	check     func(context.Context) bool // the agent's health check; nil in a stand-in
	unhealthy atomic.Bool                // the last result of that check

	answering  atomic.Bool // the DNS server may listen
	handedOver atomic.Bool // a stand-in has the sockets

	mu        sync.Mutex
	views     map[string]*object.NetworkView // the last one that each tool has applied
	serving   bool                           // both tools have applied one
	firewall  func([]ingress.Socket)
	forwarded []ingress.Socket
}

// newEntrance returns an entrance that is not open yet, with the sockets of a stand-in if one runs. The agent must
// not listen for its API before: the stand-in would take it for an older release.
func (c *Config) newEntrance(log *slog.Logger) *entrance {
	e := &entrance{log: log, cfg: entranceConfig{Node: c.Name, Data: c.Data, State: c.State, ResolvConf: c.ResolvConf, API: c.Listen,
		Always: c.Ingress, HTTP: c.IngressHTTP, HTTPS: c.IngressHTTPS, LogFormat: c.LogFormat, LogLevel: c.LogLevel}}
	if err := e.sockets.Take(e.cfg.standInOffer()); err != nil {
		log.Warn("cannot take over the sockets of the ingress and DNS; opening new ones", "error", err)
	}
	e.resumes = len(e.sockets.Inherited()) > 0 || c.hasRunningPods()
	return e
}

// open starts both servers. in has the settings in which an agent and a stand-in differ.
func (e *entrance) open(accessLog string, in ingress.Config) (err error) {
	e.views, e.firewall = map[string]*object.NetworkView{}, in.Listening
	e.answering.Store(len(e.sockets.Inherited()) == 0) // otherwise the predecessor answers until there is a view
	e.firewall(e.inheritedPorts())
	e.names, err = dns.Open(dns.Config{
		Listen: e.dnsAddresses, ListenTCP: e.sockets.ListenTCP, ListenUDP: e.sockets.ListenUDP,
		ResolvConf: e.cfg.ResolvConf, Clients: &e.clients, Registerer: in.Registry, Logger: e.log,
	})
	if err != nil {
		return err
	}
	in.Dir, in.Memory = filepath.Join(e.cfg.Data, "ingress"), filepath.Join(e.cfg.State, "ingress")
	in.HTTP, in.HTTPS, in.Gateway, in.Logger = e.cfg.HTTP, e.cfg.HTTPS, e.cfg.Gateway, e.log
	in.ListenTCP, in.ListenUDP, in.Listening = e.sockets.ListenTCP, e.sockets.ListenUDP, e.setForwarded
	in.Healthy = e.healthy
	in.Hold = timing.RequestHold
	access := ingress.LogFile(filepath.Join(in.Dir, accessLog), accessLogMegabytes, accessLogFiles)
	in.Access, e.access = access, access
	if e.ingress, err = ingress.OpenRole(e.cfg.Node, e.cfg.Always, in); err != nil {
		return errors.Join(err, e.names.Close())
	}
	return nil
}

func (e *entrance) dnsAddresses() []netip.AddrPort {
	if !e.answering.Load() {
		return nil
	}
	return []netip.AddrPort{netip.AddrPortFrom(e.cfg.Resolver, 53)}
}

// inheritedPorts returns the ports that the predecessor forwards, for which the firewall has to stay open.
func (e *entrance) inheritedPorts() (ports []ingress.Socket) {
	for _, name := range e.sockets.Inherited() {
		at, err := netip.ParseAddrPort(name.Address)
		if err == nil && at != netip.AddrPortFrom(e.cfg.Resolver, 53) && (name.Network == "udp" || !slices.Contains(slices.Concat(e.cfg.HTTP, e.cfg.HTTPS), name.Address)) {
			ports = append(ports, ingress.Socket{Protocol: name.Network, Address: at})
		}
	}
	return ports
}

// setForwarded passes the forwarded ports to the firewall, unless another process serves them.
func (e *entrance) setForwarded(ports []ingress.Socket) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.forwarded = ports; e.serving && !e.handedOver.Load() {
		e.firewall(ports)
	}
}

// tools returns the servers as the agent's tools.
func (e *entrance) tools() []agent.NamedTool {
	return []agent.NamedTool{{Name: "dns", NetworkTool: dnsTool{e.names, e}}, {Name: "ingress", NetworkTool: ingressTool{e.ingress, e}}}
}

type dnsTool struct {
	*dns.Server
	e *entrance
}

func (t dnsTool) Apply(ctx context.Context, v *object.NetworkView) error {
	t.e.answering.Store(true)
	return t.e.apply(ctx, "dns", t.Server, v)
}

type ingressTool struct {
	*ingress.Role
	e *entrance
}

func (t ingressTool) Apply(ctx context.Context, v *object.NetworkView) error {
	return t.e.apply(ctx, "ingress", t.Role, v)
}

// SetHealthCheck is called by the agent before the ingress listens.
func (t ingressTool) SetHealthCheck(check func(context.Context) bool) { t.e.check = check }

// Resumes reports whether the ingress can open at once, because only the agent has restarted.
func (t ingressTool) Resumes() bool { return t.e.resumes }

// withIngress adds the state of the ingress to that of the node's network.
func (e *entrance) withIngress(status object.NodeNetwork) object.NodeNetwork {
	status.AlwaysIngress = e.cfg.Always
	status.InRotation = e.ingress.InRotation()
	return status
}

// healthy answers the health check of a load balancer. A stand-in repeats the last answer of its agent.
func (e *entrance) healthy(ctx context.Context) bool {
	if e.check != nil {
		e.unhealthy.Store(!e.check(ctx))
	}
	return !e.unhealthy.Load()
}

// apply applies a view with one tool, and releases the predecessor as soon as both serve.
func (e *entrance) apply(ctx context.Context, name string, tool agent.NetworkTool, v *object.NetworkView) error {
	if err := tool.Apply(ctx, v); err != nil {
		return err
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.views[name] = v; !e.serving && len(e.views) == len(e.tools()) {
		e.serving = true
		e.sockets.Release()
		e.firewall(e.forwarded)
	}
	return nil
}

// close stops both servers, after their requests in progress.
func (e *entrance) close() {
	names := make(chan error, 1)
	go func() { names <- e.names.Shutdown() }()
	if err := errors.Join(e.ingress.Close(), e.access.Close(), <-names); err != nil {
		e.log.Warn("cannot close a part of the node", "error", err)
	}
}
