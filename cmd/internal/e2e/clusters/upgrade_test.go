//go:build linux

package clusters

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/client"
	"github.com/berthdev/berth/cluster/clustertest/machine"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/e2e"
)

var released = flag.String("released", e2e.Releases[len(e2e.Releases)-1], "the commit from which TestUpgrade upgrades, or all")

// TestUpgrade runs a cluster of the release, masters, nodes and command line, and makes it
// one of today's program while requests go through a service and writes come in: the
// masters first, the leader last, then the nodes with --keep-pods. No request, no
// acknowledged write and no pod may be lost, and both command lines plan and apply at each stage.
func TestUpgrade(t *testing.T) {
	if testing.Short() || !machine.Privileged() {
		t.Skip("starts a whole cluster, which needs root")
	}
	if *released != "all" && !slices.Contains(e2e.Releases, *released) {
		t.Fatalf("-released must be all or one of %v", e2e.Releases)
	}
	for i, commit := range e2e.Releases {
		if *released == commit || *released == "all" {
			t.Run(commit, func(t *testing.T) { upgradeFrom(t, commit, i+1) })
		}
	}
}

func upgradeFrom(t *testing.T, commit string, format int) {
	c := startRealOf(t, releasedSource(t, commit), "bu", "10.233.9.0/24", "10.240.0.0/16", "--services", "10.241.0.0/16", "--masters", "3", "--nodes", "2")
	c.image("1", "")
	program := c.image("2", "")
	tmp := filepath.Dir(c.dir)
	next := filepath.Join(t.TempDir(), "berth") // this very binary: see TestMain
	exe, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	if err := os.Symlink(exe, next); err != nil {
		t.Fatal(err)
	}

	web, ledger := filepath.Join(tmp, "web-stack"), filepath.Join(tmp, "ledger")
	writeFile(t, filepath.Join(web, "main.hcl"), lossless)
	writeFile(t, filepath.Join(ledger, "main.hcl"), `
variable "n" {}

config_map "ledger" { data = { n = var.n } }
`)
	agents := map[string]*service{}
	for _, node := range []string{"n1", "n2"} { // berth dev has them take their pods along
		agents[node] = c.service(node, "--keep-pods")
		c.kill(node)
		agents[node].start(c.bin)
	}
	c.must(0, "-C", web, "apply", "-auto-approve")
	saved := filepath.Join(tmp, "saved.plan")
	c.must(0, "-C", web, "plan", "-var", "release=2", "-out", saved)
	ready := func() []object.Pod {
		return slices.DeleteFunc(get[object.Pod](c, "pods"), func(p object.Pod) bool { return !p.Status.Ready })
	}
	before := containers(ready())
	if len(before) != 4 {
		t.Fatalf("%d containers run, want 4", len(before))
	}

	stop := c.underLoad(program, ledger)
	clients := newBothClients(c, next, format)
	clients.deploy("before the upgrade", true)
	leader := c.leader()
	followers := slices.DeleteFunc([]string{"m1", "m2", "m3"}, func(m string) bool { return m == leader })
	for _, m := range append(followers, leader) {
		s := c.service(m)
		c.must(0, c.dev("stop", m)...)
		if m == leader {
			clients.deploy("with a new leader of a cluster of the old format", false)
		}
		s.start(next)
		c.eventually(m+" is back", func() (string, bool) {
			out := c.run("master", "list", "--json")
			var masters []object.Master
			if err := json.Unmarshal([]byte(out.stdout), &masters); err != nil {
				return out.stdout + out.stderr, false
			}
			return out.stdout, len(masters) == 3 && !slices.ContainsFunc(masters, func(m object.Master) bool { return !m.Alive || !m.Voter })
		})
		clients.deploy("after the upgrade of "+m, m != leader)
	}
	for _, node := range []string{"n1", "n2"} {
		agents[node].stop()
		agents[node].start(next)
		c.eventually(node+" runs the new release", func() (string, bool) {
			for _, n := range get[object.Node](c, "nodes") {
				if n.Name == node {
					return fmt.Sprintf("%+v", n.Status), n.Format() == object.Format && n.Status.Condition == object.NodeReady
				}
			}
			return "it is gone", false
		})
		clients.deploy("after the upgrade of "+node, false)
	}
	if after := containers(ready()); fmt.Sprint(after) != fmt.Sprint(before) {
		t.Errorf("the upgrade changed containers:\nbefore %v\nafter  %v", before, after)
	}

	// The release's command line against today's masters.
	c.must(0, "-C", web, "plan", "-detailed-exitcode")
	if out := c.must(0, "apply", saved); !strings.Contains(out.stdout, "0 added, 1 changed, 0 destroyed") {
		t.Errorf("the plan that the release saved: %s", out.stdout)
	}
	c.must(0, "rollout", "restart", "deployment/web")
	c.must(0, "-C", web, "rollout", "status")
	c.must(0, "-C", web, "rollback", "1", "--auto-approve")
	for _, k := range object.Kinds() {
		if k.Kind.Since() <= format {
			c.must(0, "get", k.Plural, "-A")
		}
	}
	for _, args := range [][]string{{"history"}, {"events"}, {"describe", "deployment/web"}, {"logs", "deployment/web"}, {"diff", "1", "2"}, {"node", "list"}, {"token", "list"},
		{"snapshot", "save", filepath.Join(tmp, "snapshot")}, {"why", ready()[0].Name}} {
		if out := c.must(0, append([]string{"-C", web}, args...)...); out.stdout == "" {
			t.Errorf("berth %v prints nothing", args)
		}
	}
	made := strings.TrimSpace(c.must(0, "token", "create", "--role", "planner").stdout)
	c.must(0, "--token", made, "-C", web, "plan", "-detailed-exitcode")
	c.must(0, "token", "revoke", made)
	c.closeUpgradedNetwork(next, format)
	stop()
}

// releasedSource is the source of the release, out of the repository's history. The test
// is skipped where that lacks it.
func releasedSource(t *testing.T, commit string) string {
	t.Helper()
	if out, err := exec.Command("git", "-C", e2e.Root, "cat-file", "-e", commit+"^{commit}").CombinedOutput(); err != nil {
		t.Skipf("needs the source of %s, which this copy's history lacks (in a shallow clone, git fetch --unshallow brings it): %v: %s", commit, err, out)
	}
	dir := t.TempDir()
	archive := filepath.Join(dir, "source.tar")
	if out, err := exec.Command("git", "-C", e2e.Root, "archive", "--format", "tar", "-o", archive, commit).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	if out, err := exec.Command("tar", "-xf", archive, "-C", dir).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	return dir
}

// service is a master or an agent as a service manager would run it.
type service struct {
	c    *realCluster
	host string
	args []string // behind the program's name
	cmd  *exec.Cmd
}

// service describes a process that berth dev has started, with further flags.
func (c *realCluster) service(host string, flags ...string) *service {
	c.t.Helper()
	line, err := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", c.pid(host)))
	if err != nil {
		c.t.Fatal(err)
	}
	s := &service{c: c, host: host, args: append(strings.Split(strings.Trim(string(line), "\x00"), "\x00")[1:], flags...)}
	c.t.Cleanup(s.stop)
	return s
}

func (s *service) start(bin string) {
	s.c.t.Helper()
	log, err := os.OpenFile(filepath.Join(s.c.dir, "logs", s.host+".log"), os.O_APPEND|os.O_WRONLY, 0)
	if err != nil {
		s.c.t.Fatal(err)
	}
	defer log.Close()
	s.cmd = exec.Command("nsenter", append([]string{"--net=/run/netns/" + s.c.name + "-" + s.host, bin}, s.args...)...)
	s.cmd.Stdout, s.cmd.Stderr = log, log
	if err := s.cmd.Start(); err != nil {
		s.c.t.Fatal(err)
	}
}

func (s *service) stop() {
	if s.cmd == nil {
		return
	}
	_ = s.cmd.Process.Signal(syscall.SIGTERM) // nsenter has become the program
	if err := s.cmd.Wait(); err != nil {
		s.c.t.Errorf("%s: %v", s.host, err)
	}
	s.cmd = nil
}

// underLoad sends requests through the service web from a node, and writes by the API and
// by the command line. stop ends it and fails the test if a request failed, or if a
// write did, or is lost though it was acknowledged.
func (c *realCluster) underLoad(program, ledger string) (stop func()) {
	t := c.t
	t.Helper()
	svc := get[object.Service](c, "services")[0]
	host := strings.Split(get[object.Node](c, "nodes")[0].Status.Address, ":")[0]
	var loads []*loaded
	for name, url := range map[string]string{"service": "http://" + svc.Spec.Address + "/", "node port": "http://" + host + ":" + strconv.Itoa(svc.Spec.Ports[0].NodePort) + "/"} {
		for _, keep := range []string{"-keepalive=false", "-keepalive=true"} {
			l := &loaded{name: name + " " + keep}
			l.cmd = exec.Command("nsenter", "--net=/run/netns/"+c.name+"-n2", program, "load", "-rate", "50", "-requests", "1000000", "-clients", "16", keep, url)
			l.cmd.Stdout, l.cmd.Stderr = &l.out, l
			if err := l.cmd.Start(); err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { _ = l.cmd.Process.Kill() }) // when the test ends early
			loads = append(loads, l)
		}
	}

	config, err := client.Load("", func(name string) string {
		return map[string]string{"BERTH_CONFIG": filepath.Join(c.dir, "config")}[name]
	})
	if err != nil {
		t.Fatal(err)
	}
	k, err := client.New(config)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(k.Close)
	done := make(chan struct{})
	writers := map[string]func(n int) error{
		"ledger": func(n int) error { // as a job of a CI system would
			if out := c.run("-C", ledger, "apply", "-auto-approve", "-var", "n="+strconv.Itoa(n)); out.code != 0 {
				return fmt.Errorf("apply ended with %d: %s%s", out.code, out.stdout, out.stderr)
			}
			return nil
		},
	}
	for _, name := range []string{"one", "two"} {
		writers[name] = func(n int) error {
			o := &object.ConfigMap{Meta: object.Meta{Kind: object.KindConfigMap, Namespace: "default", Name: name}, Spec: object.ConfigMapSpec{Data: map[string]string{"n": strconv.Itoa(n)}}}
			object.SetDefaults(&o.Spec)
			_, err := k.Put(context.Background(), o)
			if object.IsCode(err, object.CodeTimeout) { // the release's leader ended in the middle, so it is open whether it wrote
				_, err = k.Put(context.Background(), o)
			}
			return err
		}
	}
	type written struct {
		name   string
		last   int // acknowledged
		failed []error
	}
	ended := make(chan written, len(writers))
	var writing sync.WaitGroup
	end := sync.OnceFunc(func() { close(done); writing.Wait() })
	t.Cleanup(end) // when the test ends early
	for name, write := range writers {
		writing.Go(func() {
			w := written{name: name}
			defer func() { ended <- w }()
			tick := time.NewTicker(20 * time.Millisecond)
			defer tick.Stop()
			for n := 1; ; n++ {
				select {
				case <-done:
					return
				case <-tick.C:
				}
				if err := write(n); err != nil {
					w.failed = append(w.failed, err)
				} else {
					w.last = n
				}
			}
		})
	}

	return func() {
		t.Helper()
		end()
		for range writers {
			w := <-ended
			t.Logf("%s: %d writes, %d failed", w.name, w.last, len(w.failed))
			if len(w.failed) > 0 || w.last == 0 {
				t.Errorf("writes of %s failed, first by %v", w.name, w.failed[:min(len(w.failed), 3)])
			}
			o, err := k.Get(context.Background(), object.Ref{Kind: object.KindConfigMap, Namespace: "default", Name: w.name})
			if err != nil {
				t.Fatal(err)
			}
			if got := o.(*object.ConfigMap).Spec.Data["n"]; got != strconv.Itoa(w.last) {
				t.Errorf("%s has %s, but %d was acknowledged", w.name, got, w.last)
			}
		}
		for _, l := range loads {
			if err := l.cmd.Process.Signal(syscall.SIGTERM); err != nil {
				t.Fatal(err)
			}
			_ = l.cmd.Wait() // its output has the result
			var r struct {
				Sent, Lost int
				Errors     []string
			}
			if err := json.Unmarshal(l.out.Bytes(), &r); err != nil {
				t.Fatalf("%s: %v: %s", l.name, err, l.out.String())
			}
			t.Logf("%s: %d sent, %d lost", l.name, r.Sent, r.Lost)
			if r.Lost > 0 || r.Sent == 0 {
				t.Errorf("%s: %d of %d requests lost:\n%s\nwhat the nodes say:\n%s", l.name, r.Lost, r.Sent, strings.Join(r.Errors, "\n"),
					c.grep("before all nodes have acknowledged", "cannot apply the network state", "mended"))
			}
		}
	}
}
