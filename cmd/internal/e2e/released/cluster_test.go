package released

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/client"
	"github.com/berthdev/berth/cluster/clustertest"
	"github.com/berthdev/berth/cluster/consensus"
	"github.com/berthdev/berth/cluster/master"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/pki"
	"github.com/berthdev/berth/cluster/seal"
	"github.com/berthdev/berth/cmd/internal/e2e"
	"github.com/berthdev/berth/hcl"
	"github.com/berthdev/berth/hcl/policy"
	"github.com/berthdev/berth/node/fake"
)

// storedAddress is the API address of the master in testdata.
const storedAddress = "10.237.0.11:7400"

// eachRelease runs a test on a copy of what each release from the given format on has stored.
func eachRelease(t *testing.T, from int, test func(*testing.T, *storedCluster)) {
	for format := from; format <= len(e2e.Releases); format++ {
		t.Run("format "+strconv.Itoa(format), func(t *testing.T) { test(t, unpackStored(t, format, ".tgz")) })
	}
}

// storedCluster is a copy of what a release stored (testdata), with a
// master of this release on it whose clock goes on from when the cluster was stopped.
type storedCluster struct {
	t       *testing.T
	format  int
	dir     string
	ca      *pki.CA
	address string
	behind  time.Duration           // of the master's clock
	clients map[string]*http.Client // by the name in their certificate
	agents  map[string]string       // the addresses on loopback that stand for those of the stored nodes
	world   []string                // berth in the directory of the stack world, with the current variables
}

// unpackStored copies what the release of a format stored to a directory of the test.
// Certificates end after a year, so everybody in it gets a new one of the stored authority.
func unpackStored(t *testing.T, format int, suffix string) *storedCluster {
	t.Helper()
	c := &storedCluster{t: t, format: format, dir: t.TempDir(), clients: map[string]*http.Client{}}
	if out, err := exec.Command("tar", "-xzf", "testdata/"+e2e.Releases[format-1]+suffix, "-C", c.dir).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	var err error
	c.ca, err = pki.Files{Dir: c.path("master/pki")}.CA()
	c.check(err)
	for _, dir := range []string{"master/pki", "master/admin", "client", "node/pki"} {
		if suffix == wireSuffix && dir != "master/pki" {
			continue
		}
		files := pki.Files{Dir: c.path(dir)}
		old, err := files.Identity()
		c.check(err)
		chain, key := c.issue(old.Name(), old.Role())
		c.check(files.SaveIdentity(chain, key))
	}
	configuration, err := filepath.Abs("testdata/world")
	c.check(err)
	if format > 1 { // later archives contain their configurations
		configuration = c.path("world")
	}
	c.world = []string{"-C", configuration}
	return c
}

func (c *storedCluster) check(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

func (c *storedCluster) path(name string) string {
	return filepath.Join(c.dir, filepath.FromSlash(name))
}

func (c *storedCluster) read(name string) []byte {
	c.t.Helper()
	b, err := os.ReadFile(c.path(name))
	c.check(err)
	return b
}

func (c *storedCluster) issue(name, role string) (chain, key []byte) {
	c.t.Helper()
	key, csr, err := pki.NewRequest(name, "127.0.0.1")
	c.check(err)
	request, err := pki.ParseRequest(csr)
	c.check(err)
	chain, err = c.ca.Issue(request, name, role)
	c.check(err)
	return chain, key
}

// start runs the master m1 on a log of the copy, until the test ends.
func (c *storedCluster) start(log string, found bool) {
	c.t.Helper()
	stopped, err := time.Parse(time.RFC3339, strings.TrimSpace(string(c.read("time"))))
	c.check(err)
	c.behind = time.Since(stopped)
	identity, err := pki.Files{Dir: c.path("master/pki")}.Identity()
	c.check(err)
	keys, err := seal.Open(c.path("master/keys"))
	c.check(err)
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	c.check(err)
	c.address = listener.Addr().String()
	peers, err := net.Listen("tcp", "127.0.0.1:0")
	c.check(err)
	config := master.Config{
		Version: c.version(), CA: c.ca, Identity: identity, Keys: keys, Listener: listener, Policies: &policy.Engine{}, Types: &hcl.Types{},
		NodeTimeout: time.Hour, Heartbeat: 100 * time.Millisecond, Spool: c.path("master/spool"), Audit: c.path("master/audit"),
		Now: func() time.Time { return time.Now().Add(-c.behind) }, Dial: c.dial, Statistics: c.path("master/statistics"),
		Consensus: consensus.Config{ID: "m1", RaftAddress: "10.237.0.11:7401", APIAddress: c.address, Storage: consensus.Disk(c.path(log)),
			Listener: peers, ServerTLS: identity.PeerTLS(), ClientTLS: identity.PeerTLS(), Dial: c.dial, ElectionTimeout: 150 * time.Millisecond},
	}
	if found {
		config.Consensus.Bootstrap = []object.Master{{Name: "m1", Raft: config.Consensus.RaftAddress, API: c.address}}
	}
	m, err := master.Open(config)
	c.check(err)
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() { done <- m.Run(ctx) }()
	c.t.Cleanup(func() {
		cancel()
		if err := <-done; err != nil {
			c.t.Error(err)
		}
	})
	clustertest.Eventually(c.t, "the master leads at its new address", func() bool {
		return m.Leading() && m.Cluster().Format() == object.Format && c.advertised() == c.address+" "+c.address
	})
}

// version returns the version that the stored master has reported. Releases before format 5 report none.
func (c *storedCluster) version() string {
	var answers struct {
		Masters []object.Master `json:"master list"`
	}
	text, err := os.ReadFile(c.path("answers.json"))
	if err != nil {
		return "test" // Recordings have no answers.
	}
	c.check(json.Unmarshal(text, &answers))
	return cmp.Or(answers.Masters[0].Version, "test")
}

// advertised returns the addresses that the master gives clients for the leader and for all masters.
func (c *storedCluster) advertised() string {
	answer, err := c.http("tester", string(object.RoleAdmin)).Get("https://" + c.address + "/v1/status")
	c.check(err)
	defer answer.Body.Close()
	return answer.Header.Get(object.LeaderHeader) + " " + answer.Header.Get(object.MastersHeader)
}

func (c *storedCluster) identity(name, role string) *pki.Identity {
	c.t.Helper()
	chain, key := c.issue(name, role)
	identity, err := pki.NewIdentity(chain, key, c.ca.CertPEM())
	c.check(err)
	return identity
}

func (c *storedCluster) http(name, role string) *http.Client {
	if c.clients[name] == nil {
		c.clients[name] = &http.Client{Timeout: e2e.Patience, Transport: &http.Transport{TLSClientConfig: c.identity(name, role).ClientTLS(pki.RoleMaster, "")}}
		c.t.Cleanup(c.clients[name].CloseIdleConnections)
	}
	return c.clients[name]
}

// dial keeps the master from connecting to the stored addresses, which may be those of other machines here.
func (c *storedCluster) dial(ctx context.Context, network, address string) (net.Conn, error) {
	if c.agents[address] == "" {
		return nil, fmt.Errorf("%s is not part of this test", address)
	}
	return new(net.Dialer).DialContext(ctx, network, c.agents[address])
}

// berth runs a command with the stored client configuration, as it stands but for the
// master's address.
func (c *storedCluster) berth(code int, args ...string) string {
	c.t.Helper()
	config := c.path("client/config-here")
	c.check(os.WriteFile(config, bytes.ReplaceAll(c.read("client/config"), []byte(storedAddress), []byte(c.address)), 0o600))
	env := e2e.Env{"BERTH_CONFIG": config, "NO_COLOR": "1", "HOME": c.dir}
	c.t.Setenv("BERTH_PIN_IMAGES", "cluster")
	ctx, cancel := context.WithTimeout(c.t.Context(), e2e.Patience)
	defer cancel()
	r := e2e.Run(ctx, env, args...)
	if r.Code != code {
		c.t.Fatalf("berth %s ended with %d, want %d\n%s", strings.Join(args, " "), r.Code, code, r.Output())
	}
	return r.Output()
}

// node runs a simulated node with the name of a stored one.
func (c *storedCluster) node(name string) {
	c.t.Helper()
	k := pastNode{c.client(name, pki.RoleNode), c.behind}
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan struct{})
	go func() { defer close(done); _ = fake.New(fake.Config{Name: name, Masters: k, Reveal: true}).Run(ctx) }() // ends by its context
	c.t.Cleanup(func() { cancel(); <-done })
}

// pastNode reports the readiness of pods by the master's clock, which would otherwise wait until it reaches the present.
type pastNode struct {
	*client.Client
	behind time.Duration
}

func (n pastNode) Report(ctx context.Context, r object.Report) (object.ReportAnswer, error) {
	r.Pods = slices.Clone(r.Pods)
	for i := range r.Pods {
		if s := &r.Pods[i].Status; s.ReadySince.After(time.Now().Add(-n.behind)) {
			s.ReadySince = s.ReadySince.Add(-n.behind)
		}
	}
	return n.Client.Report(ctx, r)
}

func (c *storedCluster) client(name, role string) *client.Client {
	c.t.Helper()
	k, err := client.New(client.Config{Addrs: []string{c.address}, TLS: c.identity(name, role).ClientTLS(pki.RoleMaster, "")})
	c.check(err)
	c.t.Cleanup(k.Close)
	return k
}
