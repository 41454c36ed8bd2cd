package masterd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"runtime/debug"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/berthdev/berth/cluster/api"
	"github.com/berthdev/berth/cluster/audit"
	"github.com/berthdev/berth/cluster/client"
	"github.com/berthdev/berth/cluster/consensus"
	"github.com/berthdev/berth/cluster/master"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/pki"
	"github.com/berthdev/berth/cmd/internal/daemon"
	"github.com/berthdev/berth/cmd/internal/daemon/evaluator"
	"github.com/berthdev/berth/cmd/internal/daemon/notify"
	"github.com/berthdev/berth/hcl"
	"github.com/berthdev/berth/hcl/policy"
)

// Config has the settings of a master. Its tags describe them as the flags of berth master run.
type Config struct {
	Name        string          `placeholder:"NAME" help:"Name of the master. Default: the hostname."`
	Data        string          `default:"/var/lib/berth/master" placeholder:"DIR" help:"Data directory, which holds the Raft log, keys and certificates."`
	Listen      string          `default:"0.0.0.0:7400" placeholder:"HOST:PORT" group:"addresses" help:"Address on which the API listens."`
	Raft        string          `default:"0.0.0.0:7401" placeholder:"HOST:PORT" group:"addresses" help:"Address on which to listen for Raft traffic from the other masters."`
	Advertise   string          `placeholder:"HOST" group:"addresses" help:"Hostname or IP address at which others reach this master. Default: the host of --listen, or this machine's first address."`
	Bootstrap   bool            `help:"Create a new cluster, unless the data directory already contains one."`
	Join        []string        `placeholder:"HOST:PORT" help:"Addresses of the masters of the cluster to join. A master that has already joined uses them to find masters whose addresses have changed."`
	JoinToken   string          `env:"BERTH_JOIN_TOKEN" placeholder:"TOKEN" help:"Join token with the role master, from berth token create --role master."`
	NodeTimeout object.Duration `default:"30s" placeholder:"DURATION" group:"limits" help:"Mark a node as lost after this long without a heartbeat."`
	LogLevel    slog.Level      `default:"info" placeholder:"LEVEL" group:"logs" help:"Log level: debug, info, warn or error."`
	LogFormat   string          `default:"text" enum:"text,json" placeholder:"FORMAT" group:"logs" help:"Log format: text, or json for one JSON object per line."`

	AuditSize object.Bytes `default:"256Mi" placeholder:"SIZE" group:"logs" help:"Maximum size of this master's audit log. The oldest entries are deleted first."`

	PlanLimit object.Bytes `default:"64Mi" placeholder:"SIZE" group:"limits" help:"Maximum size of a plan that this master accepts. Reading a plan takes up to ten times its size in memory."`

	SnapshotFlags
	FoundingFlags

	// Founded means that berth cluster create has already created the cluster, so that missing data is an error.
	Founded bool `kong:"-"`

	Version string    `kong:"-"` // of this program
	Log     io.Writer `kong:"-"`
}

// FoundingFlags are the settings of a new cluster's network.
type FoundingFlags struct {
	Pods      string `default:"10.78.0.0/16" placeholder:"RANGE" group:"network" help:"IP address range for pods in a new cluster. Each node gets a subnet of it."`
	NodeBits  int    `default:"24" placeholder:"BITS" group:"network" help:"Prefix length of each node's pod subnet in a new cluster. A length of 24 allows 253 pods per node."`
	Services  string `default:"10.79.0.0/16" placeholder:"RANGE" group:"network" help:"IP address range for services in a new cluster."`
	NodePorts string `default:"30000-32767" placeholder:"FIRST-LAST" group:"network" help:"Port range for services of type node_port in a new cluster."`

	NetworkMode   string `default:"" enum:",vxlan,wireguard,route,auto" placeholder:"MODE" group:"network" help:"How pod traffic travels between the nodes of a new cluster: vxlan, wireguard, route or auto. Default: wireguard if the advertised address is public, and otherwise vxlan."`
	NetworkAccess string `default:"closed" enum:"closed,open" placeholder:"ACCESS" group:"network" help:"Whether the pods and services of a new cluster are closed or open to other machines."`
}

// Network returns the network of the cluster.
func (f FoundingFlags) Network() object.NetworkSpec {
	return object.NetworkSpec{Mode: f.NetworkMode, Access: f.NetworkAccess, Pods: f.Pods, NodeBits: f.NodeBits, Services: f.Services, NodePorts: f.NodePorts}
}

// ChooseMode sets the default mode for a cluster that is created at a host.
func (f *FoundingFlags) ChooseMode(ctx context.Context, host string) {
	if f.NetworkMode != "" {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	f.NetworkMode = "vxlan"
	if found, err := net.DefaultResolver.LookupNetIP(ctx, "ip", host); err != nil || slices.ContainsFunc(found, object.IsPublic) {
		f.NetworkMode = "wireguard" // an unknown address may be public
	}
}

// masterGarbage is the value of GOGC for masters. The state is long-lived and large plans leave
// garbage: with Go's default of 100 the leader of ten thousand deployments needs half as much
// memory again.
const masterGarbage = 75

// Run creates or joins a cluster if the data directory is empty, and then serves until ctx ends.
func Run(ctx context.Context, c Config) error {
	return daemon.RunUnlessDuplicate(c.Data, object.RoleMaster, func() error { return c.run(ctx) })
}

func (c *Config) run(ctx context.Context) error {
	debug.SetGCPercent(masterGarbage)
	go daemon.ReleaseIdleMemory(ctx)
	log := daemon.NewLogger(c.Log, c.LogFormat, c.LogLevel)
	if err := daemon.Identify(&c.Name, &c.Advertise, c.Listen); err != nil {
		return err
	}
	if c.Bootstrap {
		c.ChooseMode(ctx, c.Advertise)
	}
	network, err := object.FoundNetwork(c.Network())
	if err != nil {
		return err
	}
	if c.AuditSize < audit.LeastSize {
		return &object.Error{Code: object.CodeInvalid, Message: fmt.Sprintf("--audit-size is %s, and must be %s at least", c.AuditSize, object.Bytes(audit.LeastSize))}
	}
	if err := c.FinishRecovery(); err != nil {
		return fmt.Errorf("cannot complete the recovery: %w", err)
	}
	files := c.files()
	joined := files.Joined()
	if !joined {
		var err error
		switch {
		case c.HasLog():
			err = c.reissue(files)
			joined = true
		case c.Bootstrap:
			if err = c.Found(); err == nil {
				log.Info("created a cluster; next, on this machine: berth login --local, then berth token create --role master or node")
			}
		case len(c.Join) > 0:
			err = c.join(ctx)
		default:
			err = &object.Error{Code: object.CodeInvalid, Message: c.Data + " has no data of a master",
				Hint: "Create a cluster with --bootstrap, or join one with --join HOST:PORT --join-token TOKEN."}
		}
		if err != nil {
			return err
		}
	}
	var own masterFiles
	if err := own.read(c.Data, files); err != nil {
		return err
	}
	if err := own.completeCertificate(files, c.addresses()); err != nil {
		log.Warn("this master's certificate lacks the name "+object.MastersHost, "error", err)
	}
	if err := c.followAddress(&own); err != nil {
		log.Warn("cannot record this master's address in its files and certificate", "error", err)
	}
	if err := c.learnGroup(ctx, log, own.identity); err != nil || ctx.Err() != nil {
		return err
	}
	self := c.self()
	evaluate, stopEvaluator := NewEvaluator(c.PlanLimit)
	defer stopEvaluator()
	config := master.Config{
		Evaluate: evaluate, Backups: c.backups(), Snapshots: c.snapshots(), Notifier: notify.Notifier{Log: log}, Statistics: filepath.Join(c.Data, "statistics"),
		Version: c.Version, Network: network, CA: own.ca, Identity: own.identity, Keys: own.keys, Policies: &policy.Engine{}, Types: &hcl.Types{}, NodeTimeout: c.NodeTimeout.D(), Log: log,
		Spool: filepath.Join(c.Data, "spool"), PlanLimit: int64(c.PlanLimit), Audit: filepath.Join(c.Data, "audit"), AuditSize: int64(c.AuditSize),
		Consensus: consensus.Config{ID: c.Name, RaftAddress: self.Raft, APIAddress: self.API, Storage: consensus.Disk(c.raftDir()), Joined: joined,
			ServerTLS: own.identity.PeerTLS(), ClientTLS: own.identity.PeerTLS(), Logger: log},
	}
	if err := os.MkdirAll(config.Spool, 0o700); err != nil {
		return err
	}
	if c.Bootstrap {
		config.Consensus.Bootstrap = []object.Master{self} // only used if the log is empty
	}
	for {
		err := c.serve(ctx, config, self, files)
		if !errors.Is(err, consensus.ErrStateDiffers) || ctx.Err() != nil {
			return err
		}
		log.Warn("restarting this master to copy the state of the others")
	}
}

// serve runs the master until ctx ends or it fails.
func (c *Config) serve(ctx context.Context, config master.Config, self object.Master, files pki.Files) (err error) {
	log, identity, ca := config.Log, config.Identity, config.CA
	if config.Listener, err = daemon.Listen(c.Listen, "--listen"); err != nil {
		return err
	}
	defer config.Listener.Close()
	if config.Consensus.Listener, err = daemon.Listen(c.Raft, "--raft"); err != nil {
		return err
	}
	defer config.Consensus.Listener.Close()
	member := c.HasLog()
	m, err := master.Open(config)
	if err != nil {
		return err
	}
	log.Info("master is up", "name", c.Name, "api", self.API, "raft", self.Raft)
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error { return m.Run(ctx) })
	g.Go(func() error {
		c.meetPeers(ctx, log, identity, m) // first: a master that a recovery has replaced must not enrol
		if c.Bootstrap {
			return nil
		}
		return c.enrol(ctx, log, identity, self, member)
	})
	g.Go(func() error { c.keepMeetingPeers(ctx, log, identity, m); return nil })
	g.Go(func() error { c.registerIssued(ctx, log, identity); return nil })
	g.Go(func() error {
		return daemon.Renew(ctx, log, identity, files, c.addresses(), func(_ context.Context, csr []byte) ([]byte, error) {
			req, err := pki.ParseRequest(csr)
			if err != nil {
				return nil, err
			}
			return ca.Issue(req, c.Name, pki.RoleMaster)
		})
	})
	return g.Wait()
}

// enrol asks the leader to add this master to the members until that succeeds. For a member it
// updates the addresses.
func (c *Config) enrol(ctx context.Context, log *slog.Logger, identity *pki.Identity, self object.Master, member bool) error {
	known := c.others() // a new master knows no leader yet
	if len(known) == 0 || member {
		known = append(known, self.API) // it will know the leader soon, even if --join is outdated
	}
	cl, err := client.New(client.Config{Addrs: known, TLS: identity.ClientTLS(pki.RoleMaster, ""), Patience: daemon.JoinPatience, MastersFile: filepath.Join(c.Data, "masters.json"), Authority: identity.Origin()})
	if err != nil {
		return err
	}
	defer cl.Close()
	for {
		err := cl.AddMaster(ctx, self)
		if err == nil || ctx.Err() != nil {
			return nil
		}
		log.Warn("cannot join the masters yet, retrying", "error", err)
		select {
		case <-time.After(time.Second):
		case <-ctx.Done():
			return nil
		}
	}
}

// NewEvaluator returns what evaluates HCL for a master, and a function that ends its processes.
func NewEvaluator(planLimit object.Bytes) (evaluate func(context.Context) api.Evaluation, stop func()) {
	if planLimit <= 0 {
		planLimit = api.DefaultPlanLimit
	}
	pool := evaluator.NewPool(evaluator.LimitsFor(planLimit), "evaluate")
	return func(ctx context.Context) api.Evaluation { return pool.Begin(ctx) }, pool.Close
}
