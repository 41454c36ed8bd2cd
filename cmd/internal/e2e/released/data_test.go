package released

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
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
	"github.com/berthdev/berth/cmd/internal/cli"
	"github.com/berthdev/berth/cmd/internal/daemon"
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
		t.Run("format "+strconv.Itoa(format), func(t *testing.T) { test(t, unpackStored(t, format)) })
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
	world   []string // berth in the directory of the stack world, with the current variables
}

// unpackStored copies what the release of a format stored to a directory of the test.
// Certificates end after a year, so everybody in it gets a new one of the stored authority.
func unpackStored(t *testing.T, format int) *storedCluster {
	t.Helper()
	c := &storedCluster{t: t, format: format, dir: t.TempDir()}
	if out, err := exec.Command("tar", "-xzf", "testdata/"+e2e.Releases[format-1]+".tgz", "-C", c.dir).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	var err error
	c.ca, err = pki.Files{Dir: c.path("master/pki")}.CA()
	c.check(err)
	for _, dir := range []string{"master/pki", "master/admin", "client", "node/pki"} {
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
	began := time.Now()
	identity, err := pki.Files{Dir: c.path("master/pki")}.Identity()
	c.check(err)
	keys, err := seal.Open(c.path("master/keys"))
	c.check(err)
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	c.check(err)
	c.address = listener.Addr().String()
	config := master.Config{
		Version: "test", CA: c.ca, Identity: identity, Keys: keys, Listener: listener, Policies: &policy.Engine{}, Types: &hcl.Types{},
		NodeTimeout: time.Hour, Heartbeat: 100 * time.Millisecond, Spool: c.path("master/spool"),
		Now: func() time.Time { return stopped.Add(time.Since(began)) },
		Consensus: consensus.Config{ID: "m1", RaftAddress: "10.237.0.11:7401", APIAddress: storedAddress, Storage: consensus.Disk(c.path(log)),
			Network: consensus.NewNetwork(), ElectionTimeout: 150 * time.Millisecond},
	}
	if found {
		config.Consensus.Bootstrap = []object.Master{{Name: "m1", Raft: config.Consensus.RaftAddress, API: storedAddress}}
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
	clustertest.Eventually(c.t, "the master leads", m.Leading)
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
	k := c.client(name, pki.RoleNode)
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan struct{})
	go func() { defer close(done); _ = fake.New(fake.Config{Name: name, Masters: k, Reveal: true}).Run(ctx) }() // ends by its context
	c.t.Cleanup(func() { cancel(); <-done })
}

func (c *storedCluster) client(name, role string) *client.Client {
	c.t.Helper()
	chain, key := c.issue(name, role)
	identity, err := pki.NewIdentity(chain, key, c.ca.CertPEM())
	c.check(err)
	k, err := client.New(client.Config{Addrs: []string{c.address}, TLS: identity.ClientTLS(pki.RoleMaster, "")})
	c.check(err)
	c.t.Cleanup(k.Close)
	return k
}

// sameObjects compares what the master answers to clients of the release with what the release
// answered. Those of the first release send no format.
func (c *storedCluster) sameObjects() {
	c.t.Helper()
	var stored map[string][]map[string]any
	c.check(json.Unmarshal(c.read("objects.json"), &stored))
	identity, err := pki.Files{Dir: c.path("client")}.Identity()
	c.check(err)
	transport := &http.Transport{TLSClientConfig: identity.ClientTLS(pki.RoleMaster, "")}
	defer transport.CloseIdleConnections()
	for _, k := range object.Kinds() {
		if k.Kind.Since() <= c.format && len(stored[k.Plural]) == 0 {
			c.t.Errorf("the data of format %d has no %s; add one to testdata", c.format, k.Kind)
		}
	}
	for kind, want := range stored {
		request, err := http.NewRequestWithContext(c.t.Context(), http.MethodGet, "https://"+c.address+"/v1/"+kind, nil)
		c.check(err)
		if c.format > 1 {
			request.Header.Set(object.FormatHeader, strconv.Itoa(c.format))
		}
		answer, err := (&http.Client{Transport: transport, Timeout: time.Minute}).Do(request)
		c.check(err)
		var page struct{ Items []map[string]any }
		err = json.NewDecoder(answer.Body).Decode(&page)
		answer.Body.Close()
		c.check(err)
		if len(want) == 0 || len(page.Items) != len(want) {
			c.t.Errorf("%d %s, want %d", len(page.Items), kind, len(want))
		}
		for _, o := range want {
			same := func(x map[string]any) bool {
				m, n := x["meta"].(map[string]any), o["meta"].(map[string]any)
				return m["name"] == n["name"] && m["namespace"] == n["namespace"]
			}
			i := slices.IndexFunc(page.Items, same)
			if i < 0 {
				c.t.Errorf("%s: %v is gone", kind, o["meta"])
			} else if !reflect.DeepEqual(withoutProgress(page.Items[i]), withoutProgress(o)) {
				got, _ := json.Marshal(page.Items[i])
				was, _ := json.Marshal(o)
				c.t.Errorf("%s differ:\nwas %s\nis  %s", kind, was, got)
			}
		}
	}
}

// withoutProgress removes the message from a revision that is still running: a new leader writes
// what the revision waits for, which the releases did not. It also removes the version of the uptime,
// in which a restore notes that a new history begins.
func withoutProgress(o map[string]any) map[string]any {
	meta, _ := o["meta"].(map[string]any)
	if status, _ := o["status"].(map[string]any); meta["kind"] == string(object.KindRevision) && status["phase"] == "running" {
		delete(status, "message")
		delete(meta, "status_version")
	}
	if meta["kind"] == string(object.KindUptime) {
		delete(meta, "version")
	}
	return o
}

// sameAnswers compares what commands print with --json now with what they printed then.
func (c *storedCluster) sameAnswers() {
	c.t.Helper()
	var stored map[string]any
	c.check(json.Unmarshal(c.read("answers.json"), &stored))
	if len(stored) < 19 {
		c.t.Errorf("%d answers are stored", len(stored))
	}
	for command, want := range stored {
		var got any
		text := c.berth(cli.ExitOK, slices.Concat(c.world, strings.Fields(strings.ReplaceAll(command, "../out", c.dir)), []string{"--json"})...)
		if err := json.Unmarshal([]byte(text), &got); err != nil {
			c.t.Errorf("berth %s --json: %v\n%s", command, err, text)
		} else if lacks := missing(want, got); lacks != "" {
			c.t.Errorf("berth %s --json: %s", command, lacks)
		}
	}
}

// missing returns what of a JSON value is not in another, which may have further members.
func missing(want, got any) string {
	switch want := want.(type) {
	case map[string]any:
		m, ok := got.(map[string]any)
		if !ok {
			return fmt.Sprintf(" is %v", got)
		}
		for _, k := range slices.Sorted(maps.Keys(withoutProgress(want))) {
			if slices.Contains([]string{"index", "parts", "score", "summary"}, k) { // the log goes on, pods without requests count in scores now, and sentences are for people
				continue
			}
			if lacks := missing(want[k], m[k]); lacks != "" {
				return "." + k + lacks
			}
		}
	case []any:
		l, ok := got.([]any)
		if !ok || len(l) != len(want) {
			return fmt.Sprintf(" is %v, was %v", got, want)
		}
		for i := range want {
			if lacks := missing(want[i], l[i]); lacks != "" {
				return fmt.Sprintf("[%d]%s", i, lacks)
			}
		}
	default:
		if want != got {
			return fmt.Sprintf(" is %v, was %v", got, want)
		}
	}
	return ""
}

// TestEveryReleaseHasData fails when a format is frozen and its data is not in these tests.
func TestEveryReleaseHasData(t *testing.T) {
	sums, err := os.ReadFile(filepath.Join(e2e.Root, "cluster/object/formats/SHA256SUMS"))
	if n := bytes.Count(sums, []byte("\n")); err != nil || n != len(e2e.Releases) {
		t.Errorf("%d formats are released, and %d have data; see testdata/README.md (%v)", n, len(e2e.Releases), err)
	}
}

// TestReleasedData opens what each release stored: a master's data, its plans and its clients'
// configuration.
func TestReleasedData(t *testing.T) { eachRelease(t, 1, testReleasedData) }

func testReleasedData(t *testing.T, c *storedCluster) {
	c.start("master/raft", false)
	inForce := append(c.world, "plan", "--var", "release=2", "--var", "replicas=3", "--detailed-exitcode")
	contains := c.contains

	c.sameObjects()
	c.sameAnswers()
	contains(c.berth(cli.ExitOK, inForce...), "No changes")
	contains(c.berth(cli.ExitOK, "apply", c.path("nothing.plan")), "0 added, 0 changed, 0 destroyed")
	contains(c.berth(cli.ExitStale, "apply", c.path("stale.plan")), "deployment/shop/web", "replicas 2 -> 3")
	contains(c.berth(cli.ExitOK, append(c.world, "history")...), "reverted", "healthy")
	contains(c.berth(cli.ExitOK, append(c.world, "diff", "1", "2")...), "shop/web:1", "shop/web:2")

	k := c.client("tester", string(object.RoleAdmin))
	for _, tpl := range list[*object.Template](c, k, object.KindTemplate) {
		if digest := object.Digest(tpl.Spec); digest != tpl.Name {
			t.Errorf("template %s has digest %s now: its pods would roll", tpl.Name, digest)
		}
	}
	node := c.client("n1", pki.RoleNode)
	for _, content := range list[*object.Content](c, k, object.KindContent) {
		if strings.HasPrefix(content.Name, "secret.db.") {
			if got, err := node.Content(t.Context(), content.Namespace, content.Name); err != nil || got["password"] != "correct horse battery staple" {
				t.Errorf("%s: %v, %v", content.Name, got, err)
			}
		}
	}

	contains(c.berth(cli.ExitOK, "--cluster", "robot", "get", "pods", "-A"), "web-")
	if joined, _, err := daemon.Join(t.Context(), object.RoleNode, []string{c.address}, strings.TrimSpace(string(c.read("client/node.token"))), daemon.JoinPatience, "n3"); err != nil || joined.Role != object.RoleNode {
		t.Errorf("joining by a stored token: %+v, %v", joined, err)
	}

	// The nodes come back: their pods go on.
	pods := func() map[string]uint64 {
		out := map[string]uint64{}
		for _, p := range list[*object.Pod](c, k, object.KindPod) {
			out[p.Name] = p.Created
		}
		return out
	}
	before := pods()
	c.node("n1")
	c.node("n2")
	contains(c.berth(cli.ExitOK, "rollout", "status", "-n", "shop", "canary", "--no-wait"), "waits for you")
	c.berth(cli.ExitOK, "rollout", "promote", "-n", "shop", "canary")
	c.berth(cli.ExitOK, "wait", "-n", "shop", "deployment/canary")
	contains(c.berth(cli.ExitOK, "rollout", "status", "-n", "shop", "canary", "--no-wait"), "stable, 2/2 updated")
	for name, created := range pods() {
		if !strings.HasPrefix(name, "canary-") && before[name] != created {
			t.Errorf("pod %s was created again", name)
		}
	}
	contains(c.berth(cli.ExitOK, append(c.world, "apply", "--var", "release=2", "--var", "replicas=2", "--var", "password=changed", c.path("ready.plan"))...), "0 added, 2 changed, 0 destroyed")
}

func list[T object.Object](c *storedCluster, k *client.Client, kind object.Kind) []T {
	c.t.Helper()
	page, err := k.List(c.t.Context(), kind, client.ListOptions{})
	c.check(err)
	var out []T
	for _, x := range page.Items {
		out = append(out, x.Object.(T))
	}
	if len(out) == 0 {
		c.t.Errorf("there is no %s", kind)
	}
	return out
}

// TestReleasedSnapshot restores a snapshot of each release into a cluster without any state,
// with the keyring that was kept.
func TestReleasedSnapshot(t *testing.T) {
	eachRelease(t, 1, func(_ *testing.T, c *storedCluster) {
		c.start("new", true)
		c.berth(cli.ExitOK, "snapshot", "restore", "--auto-approve", c.path("snapshot"))
		c.sameObjects()
	})
}

// TestReleasedStore uses the stacks with the kinds that came with format 2: their lock files, and
// a saved plan that changes a volume and an instance of a resource type.
func TestReleasedStore(t *testing.T) {
	eachRelease(t, 2, func(t *testing.T, c *storedCluster) {
		c.start("master/raft", false)
		c.node("n1")
		c.node("n2")
		for _, stack := range []string{"store", "tenant"} {
			lock := c.read(stack + "/.berth.lock.hcl")
			c.berth(cli.ExitOK, "-C", c.path(stack), "validate")
			c.berth(cli.ExitOK, "-C", c.path(stack), "init")
			c.contains(c.berth(cli.ExitOK, "-C", c.path(stack), "plan", "--detailed-exitcode"), "No changes")
			if now := c.read(stack + "/.berth.lock.hcl"); !bytes.Equal(now, lock) {
				t.Errorf("the lock file of %s has changed:\n%s", stack, now)
			}
		}
		c.contains(c.berth(cli.ExitOK, "show", c.path("store.plan")), "volume.dumps", "32Mi", "resource.site.front", "sale")
		c.berth(cli.ExitOK, "-C", c.path("store"), "apply", c.path("store.plan"))
		c.contains(c.berth(cli.ExitOK, "-C", c.path("store"), "plan", "--var", "size=32Mi", "--var", "text=sale", "--detailed-exitcode"), "No changes")
	})
}

func (c *storedCluster) contains(text string, wants ...string) {
	c.t.Helper()
	for _, want := range wants {
		if !strings.Contains(text, want) {
			c.t.Errorf("no %q in:\n%s", want, text)
		}
	}
}

// TestReleasedConfiguration holds ~/.berth/config to its form: the release's command line
// refuses fields that it does not know there.
func TestReleasedConfiguration(t *testing.T) {
	for typ, want := range map[reflect.Type][]string{
		reflect.TypeFor[client.File]():    {"current", "clusters"},
		reflect.TypeFor[client.Context](): {"addresses", "ca", "cert", "key", "token"},
	} {
		for f := range typ.Fields() {
			if name, _, _ := strings.Cut(f.Tag.Get("json"), ","); !slices.Contains(want, name) {
				t.Errorf("%s.%s: the command line of %s would refuse a configuration with %q; keep what is new in a file beside it", typ, f.Name, e2e.Releases[0], name)
			}
		}
	}
}
