package apply

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"context"
	"crypto/sha256"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/client"
	"github.com/berthdev/berth/cluster/clustertest"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/pki"
	"github.com/berthdev/berth/cluster/state"
	"github.com/berthdev/berth/cmd/internal/cli"
	"github.com/berthdev/berth/cmd/internal/cli/stack"
	"github.com/berthdev/berth/cmd/internal/machines"
	"github.com/berthdev/berth/cmd/internal/machines/programs"
	"github.com/berthdev/berth/cmd/internal/machines/ssh"
	"github.com/berthdev/berth/hcl"
	"github.com/berthdev/berth/node/fake"
)

// patience only ends a hang.
const patience = 2 * time.Minute

// site is a cluster with real masters and simulated nodes, and the transport to its servers m1, m2, n1 and so on.
type site struct {
	*clustertest.Cluster
	t       *testing.T
	id      string
	client  *client.Client
	config  machines.Config
	servers map[string]*server
	done    []machines.Step // by all applies
	resolve func() ([]netip.Addr, error)
}

// newSite returns a site whose servers match its configuration.
func newSite(t *testing.T, masters, nodes int) *site {
	c := clustertest.Start(t, clustertest.Options{Masters: masters, NodeTimeout: time.Hour})
	s := &site{Cluster: c, t: t, id: c.Keys("m1").Cluster(), client: c.Client(), servers: map[string]*server{}}
	s.config = machines.Config{ClusterID: s.id, Version: "1.0.0", Format: object.Format}
	s.deploy(`network "cluster" {}`)
	for i := range masters {
		s.addServer(fmt.Sprint("m", i+1), object.RoleMaster)
	}
	for i := range nodes {
		s.addNode(s.addServer(fmt.Sprint("n", i+1), object.RoleNode))
	}
	for _, server := range s.servers {
		server.joined = true
		server.installed, server.running = s.config.Version, s.config.Version
	}
	return s
}

// addServer adds a blank server and its block.
func (s *site) addServer(name string, role object.Role) *server {
	roles := machines.Roles{Master: role == object.RoleMaster, Node: role == object.RoleNode}
	s.config.Machines = append(s.config.Machines, machines.Machine{Name: name, SSH: name, Roles: roles})
	s.servers[name] = &server{site: s, name: name, role: role}
	return s.servers[name]
}

// addNode starts the node of a server. Gates ask its agent for its usage, to see whether it runs.
func (s *site) addNode(on *server) {
	agent := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		on.mu.Lock()
		defer on.mu.Unlock()
		if on.running == "" {
			panic(http.ErrAbortHandler)
		}
		json.NewEncoder(w).Encode(object.MeasuredUsage{NodeUsage: object.NodeUsage{Node: on.name, Time: time.Now()}})
	}))
	agent.Listener = tls.NewListener(agent.Listener, s.Identity(on.name, object.RoleNode).MutualTLS(pki.RoleMaster))
	agent.Start()
	s.t.Cleanup(agent.Close)
	s.AddNode(fake.Config{Name: on.name, Status: object.NodeStatus{Address: agent.Listener.Addr().String()}})
	s.Eventually(on.name+" is ready", func() bool {
		n := s.node(on.name)
		return n != nil && n.Status.Condition == object.NodeReady
	})
}

func (s *site) Connect(_ context.Context, to ssh.Host) (connection, error) {
	if server := s.servers[to.Destination]; !server.off {
		return server, nil
	}
	return nil, ssh.ErrUnreachable
}

func (s *site) Dial(ctx context.Context, network, address string) (net.Conn, error) {
	if !slices.Contains(s.Addresses(), address) {
		return nil, fmt.Errorf("%s is not part of this test", address)
	}
	return new(net.Dialer).DialContext(ctx, network, address)
}

func (s *site) Close() {}

func (s *site) check(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatalf("%v\n%s", err, hintOf(err))
	}
}

func (s *site) block(name string) *machines.Machine {
	return &s.config.Machines[slices.IndexFunc(s.config.Machines, func(m machines.Machine) bool { return m.Name == name })]
}

// node returns nil if there is no such node.
func (s *site) node(name string) *object.Node {
	n, _ := state.Find[*object.Node](s.Snapshot(), nodeRef(name))
	return n
}

func (s *site) podsOn(node string) (names []string) {
	for pod := range s.Snapshot().PodsOn(node) {
		if !pod.Terminal() {
			names = append(names, pod.Name)
		}
	}
	return names
}

// deploy applies a configuration, and waits for its pods.
func (s *site) deploy(text string) {
	dir := s.t.TempDir()
	s.check(os.WriteFile(filepath.Join(dir, "main.hcl"), []byte(text), 0o600))
	config, diagnostics := hcl.Load(dir, hcl.Options{})
	if diagnostics.HasErrors() {
		s.t.Fatal(diagnostics)
	}
	for _, declared := range config.Objects {
		_, err := s.Apply(s.t.Context(), s.client, declared.Object.Ref().Name, declared.Object)
		s.check(err)
	}
	s.Eventually("the rollouts have ended", func() bool {
		revisions := slices.Collect(state.All[*object.Revision](s.Snapshot(), object.KindRevision))
		return !slices.ContainsFunc(revisions, func(r *object.Revision) bool { return !r.Status.Phase.Final() })
	})
}

// programs returns a finder for a release of the configured version.
func (s *site) programs() *programs.Finder {
	dir, version := s.t.TempDir(), s.config.Version
	base := "berth_" + version + "_linux_amd64"
	var archive bytes.Buffer
	compressed := gzip.NewWriter(&archive)
	files := tar.NewWriter(compressed)
	files.WriteHeader(&tar.Header{Name: base + "/berth", Size: int64(len(version))})
	io.WriteString(files, version)
	files.Close()
	compressed.Close()
	s.check(os.WriteFile(filepath.Join(dir, base+".tar.gz"), archive.Bytes(), 0o600))
	s.check(os.WriteFile(filepath.Join(dir, "checksums.txt"), fmt.Appendf(nil, "%x  %s.tar.gz\n", sha256.Sum256(archive.Bytes()), base), 0o600))
	return &programs.Finder{Dir: dir, Source: dir, Version: version}
}

// apply locks the machines, plans, calls the functions while the user would read the plan, and runs it.
func (s *site) apply(options machines.Options, meanwhile ...func()) error {
	fleet, err := connect(s.t.Context(), s, Options{Config: s.config, Programs: s.programs(), User: "tester"})
	s.check(err)
	defer fleet.Close()
	ctx, err := fleet.Lock(s.t.Context())
	s.check(err)
	saved, err := fleet.Plan(ctx, options)
	if err != nil {
		return err
	}
	if refusals := saved.Plan.Refusals; len(refusals) > 0 {
		return fmt.Errorf("%s: %s", refusals[0].Summary, refusals[0].Detail)
	}
	for _, change := range meanwhile {
		change()
	}
	done, err := fleet.Run(ctx, saved.Plan, Execution{
		Progress:       s.t.Output(),
		Timeout:        patience,
		Operate:        operate,
		Created:        func(id string) { s.config.ClusterID = id },
		MastersChanged: func(context.Context) {},
	})
	s.done = append(s.done, done...)
	return err
}

func operate(ctx context.Context, cl *client.Client, p *object.Plan, allowOutage bool) error {
	session := &cli.Session{Ctx: ctx, Stdout: io.Discard, Stderr: io.Discard, Env: os.Getenv, Flags: &cli.Globals{}}
	return stack.Operate(session, cl, p, stack.DrainOptions{AllowOutage: allowOutage, Timeout: object.Duration(patience)})
}
