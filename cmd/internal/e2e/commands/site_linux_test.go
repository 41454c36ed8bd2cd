package commands

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"io/fs"
	"log/slog"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/client"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/pki"
	"github.com/berthdev/berth/cmd/internal/daemon"
	"github.com/berthdev/berth/cmd/internal/daemon/noded"
	"github.com/berthdev/berth/cmd/internal/e2e"
	"github.com/berthdev/berth/node/fake"
)

// site is a cluster whose masters are processes with data directories, so that a test can lose, move and recover
// them. Its nodes are simulated, and have joined with tokens. A host is the last part of a loopback address.
type site struct {
	t       *testing.T
	dir     string
	port    int // of the masters' API; Raft has the next one
	env     e2e.Env
	masters map[string]*siteMaster // by the name of the data directory
	nodes   map[string]*siteNode
}

// sites counts the sites of this process, which have different ports.
var sites atomic.Int32

// newSite starts the masters m1, m2, … on the hosts 1, 2, …, and the nodes n1, n2, … that know the hosts 1 to 4.
func newSite(t *testing.T, masters, nodes int) *site {
	t.Helper()
	if testing.Short() {
		t.Skip("starts masters as processes")
	}
	t.Parallel()
	s := &site{t: t, dir: t.TempDir(), port: 18400 + 2*int(sites.Add(1)), masters: map[string]*siteMaster{}, nodes: map[string]*siteNode{}}
	s.env = e2e.Env{"HOME": s.path("home"), "BERTH_PIN_IMAGES": "cluster"}
	s.start("m1", 1, "--bootstrap")
	s.login("m1")
	for i := 2; i <= masters; i++ {
		s.join(fmt.Sprintf("m%d", i), i, 1)
	}
	for i := 1; i <= nodes; i++ {
		s.addNode(fmt.Sprintf("n%d", i))
	}
	return s
}

func (s *site) path(name ...string) string { return filepath.Join(s.dir, filepath.Join(name...)) }

func (s *site) check(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

// address returns an address that other test processes do not use.
func (s *site) address(host, port int) string {
	pid := os.Getpid()
	return fmt.Sprintf("127.%d.%d.%d:%d", 1+pid/256%254, pid%256, host, port)
}

// api returns the addresses of the APIs on some hosts, separated by commas.
func (s *site) api(hosts ...int) string {
	var list []string
	for _, host := range hosts {
		list = append(list, s.address(host, s.port))
	}
	return strings.Join(list, ",")
}

func (s *site) listen(host int) []string {
	return []string{"--listen", s.api(host), "--raft", s.address(host, s.port+1)}
}

func (s *site) run(args ...string) e2e.Result { return e2e.Run(s.t.Context(), s.env, args...) }

// must returns the standard output of a command that has to succeed.
func (s *site) must(args ...string) string {
	s.t.Helper()
	r := s.run(args...)
	if r.Code != 0 {
		s.t.Fatalf("berth %v ended with %d:\n%s", args, r.Code, r.Output())
	}
	return r.Stdout
}

// refused runs a command that has to fail with an error that matches a pattern.
func (s *site) refused(pattern string, args ...string) {
	s.t.Helper()
	if r := s.run(args...); r.Code == 0 || !regexp.MustCompile(pattern).MatchString(r.Stderr) {
		s.t.Fatalf("berth %v ended with %d, and without %q:\n%s", args, r.Code, pattern, r.Output())
	}
}

// has fails the test unless a text matches all patterns.
func (s *site) has(text string, patterns ...string) {
	s.t.Helper()
	for _, pattern := range patterns {
		if !regexp.MustCompile(pattern).MatchString(text) {
			s.t.Fatalf("%q is not in:\n%s", pattern, text)
		}
	}
}

// until waits for a condition, and fails with what it has seen last.
func (s *site) until(what string, ok func() (seen string, done bool)) {
	s.t.Helper()
	for began := time.Now(); ; <-time.After(e2e.PollPause(began)) {
		seen, done := ok()
		if done {
			return
		}
		if time.Since(began) > e2e.Patience {
			s.t.Fatalf("waited too long until %s; at last:\n%s", what, seen)
		}
	}
}

// soon repeats a command until its output matches a pattern.
func (s *site) soon(pattern string, args ...string) {
	s.t.Helper()
	want := regexp.MustCompile(pattern)
	s.until(fmt.Sprintf("berth %v prints %q", args, pattern), func() (string, bool) {
		out := s.run(args...).Output()
		return out, want.MatchString(out)
	})
}

// stack writes the configuration of a stack, and returns the arguments of a command for it.
func (s *site) stack(name, text string) func(args ...string) []string {
	s.t.Helper()
	s.check(os.MkdirAll(s.path("stacks", name), 0o700))
	s.check(os.WriteFile(s.path("stacks", name, "main.hcl"), fmt.Appendf(nil, "berth { stack = %q }\n%s", name, text), 0o600))
	return func(args ...string) []string { return append([]string{"-C", s.path("stacks", name)}, args...) }
}

func (s *site) token(args ...string) string {
	s.t.Helper()
	return strings.TrimSpace(s.must(append([]string{"token", "create"}, args...)...))
}

// siteMaster is the process of a master.
type siteMaster struct {
	cmd   *exec.Cmd
	log   string // the path
	ended chan struct{}
}

// start starts a master. The name of its data directory is its own, which may be followed by a dot and more.
func (s *site) start(data string, host int, flags ...string) {
	s.t.Helper()
	name, _, _ := strings.Cut(data, ".")
	log, err := os.CreateTemp(s.dir, data+"-*.log")
	s.check(err)
	defer log.Close()
	m := &siteMaster{log: log.Name(), ended: make(chan struct{})}
	m.cmd = exec.Command("berth", slices.Concat([]string{"master", "run", "--name", name, "--data", s.path(data), "--node-timeout", "24h"}, s.listen(host), flags)...)
	m.cmd.Stderr = log
	s.check(m.cmd.Start())
	go func() { _ = m.cmd.Wait(); close(m.ended) }()
	s.masters[data] = m
	s.t.Cleanup(func() {
		if m.kill(); s.t.Failed() {
			lines := strings.SplitAfter(m.output(), "\n")
			s.t.Logf("the log of %s ends with:\n%s", data, strings.Join(lines[max(0, len(lines)-5):], ""))
		}
	})
}

func (m *siteMaster) kill() {
	_ = m.cmd.Process.Signal(syscall.SIGKILL) // it may have ended
	<-m.ended
}

func (m *siteMaster) output() string {
	b, _ := os.ReadFile(m.log)
	return string(b)
}

// kill cuts the power of masters.
func (s *site) kill(data ...string) {
	for _, d := range data {
		s.masters[d].kill()
	}
}

// fails waits until a master has ended by itself, and returns its log.
func (s *site) fails(data string) string {
	s.t.Helper()
	m := s.masters[data]
	select {
	case <-m.ended:
	case <-time.After(e2e.Patience):
		s.t.Fatalf("%s keeps running", data)
	}
	return m.output()
}

// login logs in on a master, and waits until there is a leader.
func (s *site) login(data string) {
	s.t.Helper()
	s.until(data+" is up", func() (string, bool) {
		log := s.masters[data].output()
		if strings.Contains(log, "\nError: ") {
			s.t.Fatalf("%s does not start", data)
		}
		return log, strings.Contains(log, "master is up")
	})
	s.must("login", "--local", "--data", s.path(data))
	s.soon("leader +alive", "master", "list")
}

// join adds a master on a host, through the master on another.
func (s *site) join(data string, host, through int) {
	s.t.Helper()
	s.start(data, host, "--join", s.api(through), "--join-token", s.token("--role", "master"))
	s.soon(regexp.QuoteMeta(s.api(host))+" .*follower +alive", "--address", s.api(host), "master", "list")
	s.until("the client has learned the address of "+data, func() (string, bool) {
		s.must("master", "list")
		known, _ := os.ReadFile(s.path("home", ".berth", "masters-berth.json"))
		return string(known), strings.Contains(string(known), s.api(host))
	})
}

// recovery returns the command that writes the data directory of a recovered master for a host.
func (s *site) recovery(data string, host int, flags ...string) []string {
	name, _, _ := strings.Cut(data, ".")
	return slices.Concat([]string{"cluster", "recover", "--auto-approve", "--no-service", "--name", name, "--master-data", s.path(data)}, s.listen(host), flags)
}

// files returns the checksums of the files below a directory, by path.
func (s *site) files(dir string) map[string][sha256.Size]byte {
	s.t.Helper()
	sums := map[string][sha256.Size]byte{}
	s.check(fs.WalkDir(os.DirFS(s.path(dir)), ".", func(name string, e fs.DirEntry, err error) error {
		if err != nil || e.IsDir() {
			return err
		}
		b, err := os.ReadFile(s.path(dir, name))
		sums[name] = sha256.Sum256(b)
		return err
	}))
	return sums
}

// copyKeys copies the keyring and the CA of a master.
func (s *site) copyKeys(from, to string) {
	s.t.Helper()
	for _, name := range []string{"keys/keyring.json", "pki/ca.crt", "pki/ca.key"} {
		b, err := os.ReadFile(s.path(from, name))
		s.check(err)
		s.check(os.MkdirAll(filepath.Dir(s.path(to, name)), 0o700))
		s.check(os.WriteFile(s.path(to, name), b, 0o600))
	}
}

// unchanged returns a function that fails the test if the files below a directory have changed since now.
func (s *site) unchanged(dir string) func() {
	s.t.Helper()
	before := s.files(dir)
	return func() {
		s.t.Helper()
		if !maps.Equal(before, s.files(dir)) {
			s.t.Fatalf("the files of %s have changed", dir)
		}
	}
}

// siteNode is a simulated node whose agent runs until the test ends.
type siteNode struct {
	*fake.Node
	*client.Client
	config noded.Config

	mu      sync.Mutex
	jobPods map[string]bool // all incarnations that it was given
	failure error           // of the last report
}

func (n *siteNode) WatchPods(ctx context.Context, node string, since uint64, each func(object.WatchEvent) error) error {
	return n.Client.WatchPods(ctx, node, since, func(e object.WatchEvent) error {
		if p, ok := e.Object.Object.(*object.Pod); ok && p.IsRun() {
			n.mu.Lock()
			n.jobPods[fmt.Sprintf("%s@%d", p.Name, p.Created)] = true
			n.mu.Unlock()
		}
		return each(e)
	})
}

func (n *siteNode) Report(ctx context.Context, r object.Report) (object.ReportAnswer, error) {
	answer, err := n.Client.Report(ctx, r)
	n.mu.Lock()
	defer n.mu.Unlock()
	n.failure = err
	answer.Heartbeat = object.Duration(300 * time.Millisecond) // so that it notices a new master soon
	return answer, err
}

// lastFailure returns the error of the node's last report as text.
func (n *siteNode) lastFailure() string {
	n.mu.Lock()
	defer n.mu.Unlock()
	return fmt.Sprint(n.failure)
}

func (s *site) addNode(name string) {
	s.t.Helper()
	n := &siteNode{jobPods: map[string]bool{}}
	n.config = noded.Config{Name: name, Data: s.path(name), Advertise: "127.0.0.1", Join: client.Addresses(s.api(1, 2, 3, 4)), JoinToken: s.token("--role", "node", "--uses", "2")}
	identity, masters, err := n.config.Connect(s.t.Context())
	s.check(err)
	masters.Close()
	// The fake node repeats its requests, so its client need not hide failures from the test.
	n.Client, err = client.New(client.Config{Addrs: n.config.Join, MastersFile: s.path(name, "masters.json"), TLS: identity.ClientTLS(pki.RoleMaster, ""), Patience: -1})
	s.check(err)
	n.Node = fake.New(fake.Config{Name: name, Masters: n, Reveal: true, Script: fake.Script{"app:once": {Exit: 10 * time.Millisecond}}})
	var agent sync.WaitGroup
	agent.Go(func() { _ = n.Run(s.t.Context()) }) // it ends with the test
	agent.Go(func() {
		_ = daemon.Renew(s.t.Context(), slog.New(slog.DiscardHandler), identity, pki.Files{Dir: s.path(name, "pki")}, nil, func(ctx context.Context, csr []byte) ([]byte, error) {
			joined, err := n.Renew(ctx, csr)
			return []byte(joined.Certificate), err
		})
	})
	s.t.Cleanup(func() { agent.Wait(); n.Close() })
	s.nodes[name] = n
	s.soon(`(?m)^`+name+` +ready`, "node", "list")
}

// silence stops or resumes the reports of nodes, which keep their pods and their watches.
func (s *site) silence(silent bool, nodes ...string) {
	for _, name := range nodes {
		s.nodes[name].Freeze(silent)
	}
}

// running returns the running pods as the nodes have them. A pod gets another address when it starts again.
func (s *site) running() (pods []string) {
	for name, n := range s.nodes {
		for ref, status := range n.Node.Pods() {
			if status.Phase == object.PodRunning {
				pods = append(pods, fmt.Sprintf("%s on %s at %s", ref.Name, name, status.Address))
			}
		}
	}
	slices.Sort(pods)
	return pods
}

// keeps waits until all nodes are ready and the masters list the given pods and no others. The nodes must not have
// restarted any of them.
func (s *site) keeps(pods []string) {
	s.t.Helper()
	for name := range s.nodes {
		s.soon(`(?m)^`+name+` +ready`, "node", "list")
	}
	s.until("the masters and the nodes have exactly these pods:\n"+strings.Join(pods, "\n"), func() (string, bool) {
		var list struct{ Items []object.Pod }
		s.check(json.Unmarshal([]byte(s.must("get", "pods", "--json")), &list))
		var listed []string
		for _, p := range list.Items {
			if !p.Terminal() {
				listed = append(listed, fmt.Sprintf("%s on %s at %s", p.Name, p.Spec.Node, p.Status.Address))
			}
		}
		slices.Sort(listed)
		running := s.running()
		return fmt.Sprintf("masters: %q\nnodes: %q", listed, running), slices.Equal(listed, pods) && slices.Equal(running, pods)
	})
}

// jobPods returns how many pods of jobs the nodes have been given.
func (s *site) jobPods() (count int) {
	for _, n := range s.nodes {
		n.mu.Lock()
		count += len(n.jobPods)
		n.mu.Unlock()
	}
	return count
}
