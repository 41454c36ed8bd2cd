package monitoring

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/client"
	"github.com/berthdev/berth/cluster/clustertest"
	"github.com/berthdev/berth/cluster/consensus"
	"github.com/berthdev/berth/cluster/controller"
	"github.com/berthdev/berth/cluster/master"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/pki"
	"github.com/berthdev/berth/cluster/seal"
	"github.com/berthdev/berth/cmd/internal/e2e"
	"github.com/berthdev/berth/node/agent"
	"github.com/berthdev/berth/node/fake"
	"github.com/berthdev/berth/node/probe"
	"github.com/berthdev/berth/node/volume"
)

// cluster is a real master and the real agent of a node without pods. It runs no controllers, so the
// objects of a world keep their status.
type cluster struct {
	t       *testing.T
	dir     string
	address string
	ca      *pki.CA
	master  master.Cluster
}

func startCluster(t *testing.T) *cluster {
	t.Helper()
	keys, api := must(seal.Generate("")), must(net.Listen("tcp", "127.0.0.1:0"))
	c := &cluster{t: t, dir: t.TempDir(), address: api.Addr().String(), ca: must(pki.NewCA(keys.Cluster()))}
	self := object.Master{Name: "m1", API: c.address, Raft: "m1:7401"}
	m := must(master.Open(master.Config{
		Listener: api, CA: c.ca, Keys: keys, Identity: c.identity("m1", object.RoleMaster), Controllers: []controller.Controller{}, NodeTimeout: time.Hour,
		Audit: filepath.Join(c.dir, "audit"), Snapshots: master.Snapshots{Dir: filepath.Join(c.dir, "snapshots"), Interval: time.Hour, Keep: 1},
		Consensus: consensus.Config{ID: "m1", RaftAddress: self.Raft, APIAddress: self.API, Storage: consensus.Memory(), Network: consensus.NewNetwork(), Bootstrap: []object.Master{self}},
	}))
	c.master = m.Cluster()
	c.run(m.Run)
	clustertest.Eventually(t, "the master leads in the newest format", func() bool { return m.Leading() && c.master.Format() == object.Format })

	w := newWorld(time.Now().UTC())
	w.revert(time.Hour)
	w.failMove(time.Hour)
	w.autoscale("")
	w.killProcess(time.Hour)
	w.failNotification()
	w.addSetWithoutPrimary()
	w.backup.Status.Emptied, w.backup.Status.Filled = w.ago(time.Hour), w.ago(time.Hour)
	c.create(w.objects()...)

	c.grant("prometheus", "*")
	return c
}

// run runs a master or an agent until the test ends.
func (c *cluster) run(run func(context.Context) error) {
	ended := make(chan error, 1)
	go func() { ended <- run(c.t.Context()) }()
	c.t.Cleanup(func() { check(c.t, <-ended) })
}

func (c *cluster) create(objects ...object.Object) {
	c.t.Helper()
	cs := object.Changeset{Author: "test"}
	for _, o := range objects {
		cs.Create(o)
	}
	_, err := c.master.Propose(c.t.Context(), cs)
	check(c.t, err)
}

func (c *cluster) grant(to, namespace string, kinds ...string) {
	c.create(&object.Grant{Meta: object.Meta{Kind: object.KindGrant, Name: to + "-" + strings.ReplaceAll(namespace, "*", "all")},
		Spec: object.GrantSpec{To: []string{to}, May: object.MayRead, Namespaces: []string{namespace}, Kinds: kinds}})
}

func (c *cluster) issue(name string, role object.Role) (chain, key []byte) {
	key, csr, err := pki.NewRequest(name, "127.0.0.1")
	check(c.t, err)
	return must(c.ca.Issue(must(pki.ParseRequest(csr)), name, string(role))), key
}

func (c *cluster) identity(name string, role object.Role) *pki.Identity {
	chain, key := c.issue(name, role)
	return must(pki.NewIdentity(chain, key, c.ca.CertPEM()))
}

// get returns the answer to a user's request, or "" if it is an error.
func (c *cluster) get(user, path string) string {
	c.t.Helper()
	transport := &http.Transport{TLSClientConfig: c.identity(user, object.RoleUser).ClientTLS(pki.RoleMaster, "")}
	defer transport.CloseIdleConnections()
	request := must(http.NewRequestWithContext(c.t.Context(), http.MethodGet, "https://"+c.address+path, nil))
	request.Header.Set(object.FormatHeader, fmt.Sprint(object.Format))
	resp, err := transport.RoundTrip(request)
	check(c.t, err)
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return ""
	}
	return string(must(io.ReadAll(resp.Body)))
}

// noPods is the network of a node that gets no pods.
type noPods struct{ agent.Network }

func (noPods) Retain([]string) error { return nil }

// startAgent starts the node n2, and waits until the master can pass on its measurements.
func (c *cluster) startAgent() {
	identity, listener, runtime := c.identity("n2", object.RoleNode), must(net.Listen("tcp", "127.0.0.1:0")), fake.NewRuntime(nil)
	masters := must(client.New(client.Config{Addrs: []string{c.address}, TLS: identity.ClientTLS(pki.RoleMaster, "")}))
	c.t.Cleanup(masters.Close)
	volumes := must(volume.Open(filepath.Join(c.dir, "volumes")))
	c.t.Cleanup(func() { check(c.t, volumes.Purge()) })
	c.run(must(agent.New(agent.Config{
		Node: "n2", Dir: filepath.Join(c.dir, "agent"), Status: object.NodeStatus{CPU: 2000, Memory: 1 << 30, Address: listener.Addr().String()}, Masters: masters,
		Runtime: runtime, Sandboxes: fake.Sandboxes{Runtime: runtime}, Network: noPods{}, Volumes: volumes, Prober: probe.New(0), Listener: listener, TLS: identity.MutualTLS(pki.RoleMaster),
	})).Run)
	clustertest.Eventually(c.t, "the node has measured its use", func() bool {
		return strings.Contains(c.get("prometheus", "/v1/nodes/n2/metrics"), "\nberth_node_cpu_cores ")
	})
}

// A caller gets no metrics of the objects that it may not read.
func TestMetricsFollowRights(t *testing.T) {
	t.Parallel()
	c := startCluster(t)
	c.grant("machines", "*", "node")
	c.grant("reports", "*", "node")
	c.grant("reports", "shop", "job", "volume")
	c.grant("neighbour", "*", "node")
	c.grant("neighbour", "blog")
	c.grant("team", "shop")
	all := []string{"berth_node_condition{", "berth_job_failed{", "berth_volume_used_bytes{", "berth_workload_pods_ready{", "berth_stack_revision_failed{", "berth_stack_revert_timestamp_seconds{",
		"berth_autoscale_reading_pods{", "berth_disruption_budget_spare_pods{", "berth_backup_failed{", "berth_volume_backup_deadline_timestamp_seconds{", "berth_certificate_expiry_timestamp_seconds{"}
	for user, visible := range map[string]int{"prometheus": len(all), "reports": 3, "machines": 1, "neighbour": 1, "team": 0} {
		metrics := c.get(user, "/metrics")
		for i, name := range all {
			if got, want := strings.Contains(metrics, name), i < visible; got != want {
				t.Errorf("%s sees %s…}: %t, want %t", user, name, got, want)
			}
		}
		if visible <= 1 && strings.Contains(metrics, "shop") {
			t.Errorf("the metrics for %s name the shop:\n%s", user, metrics)
		}
	}
	clustertest.Eventually(t, "the master reports its storage", func() bool { return strings.Contains(c.get("machines", "/v1/masters"), `"storage"`) })
	for _, path := range []string{"/v1/masters", "/v1/status"} {
		if got := c.get("team", path); got == "" || strings.Contains(got, `"storage"`) {
			t.Errorf("%s for a user who may not read nodes: %q", path, got)
		}
	}
}

// prometheusServer is a real Prometheus with the example's configuration.
type prometheusServer struct {
	t       *testing.T
	address string
}

func startPrometheus(t *testing.T, c *cluster, path string) prometheusServer {
	dir := t.TempDir()
	chain, key := c.issue("prometheus", object.RoleUser)
	config := strings.NewReplacer("/run/berth", dir, object.MastersHost+":7400", c.address, "server_name: "+object.MastersHost, "server_name: 127.0.0.1", "15s", "1s").Replace(read(t, example+"/prometheus.yml"))
	if strings.Contains(config, object.MastersHost) {
		t.Fatalf("the configuration still names another host:\n%s", config)
	}
	for name, text := range map[string]string{"prometheus.yml": config, "alerts.yml": read(t, example+"/alerts.yml"), "ca.crt": string(c.ca.CertPEM()), "tls.crt": string(chain), "tls.key": string(key)} {
		write(t, filepath.Join(dir, name), text)
	}
	p := prometheusServer{t: t, address: freeAddress(t)}
	log := must(os.Create(filepath.Join(dir, "log")))
	cmd := exec.CommandContext(t.Context(), path, "--config.file="+filepath.Join(dir, "prometheus.yml"), "--storage.tsdb.path="+filepath.Join(dir, "data"), "--web.listen-address="+p.address)
	cmd.Stderr = log
	check(t, cmd.Start())
	t.Cleanup(func() {
		_ = cmd.Wait() // it is killed
		log.Close()
		if t.Failed() {
			t.Log(read(t, log.Name()))
		}
	})
	return p
}

// hasData returns an error unless a query returns a number.
func (p prometheusServer) hasData(query string) error {
	resp, err := http.DefaultClient.Do(must(http.NewRequestWithContext(p.t.Context(), http.MethodGet, "http://"+p.address+"/api/v1/query?query="+url.QueryEscape(query), nil)))
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	var answer struct {
		Error string
		Data  struct {
			Result []struct{ Value [2]json.RawMessage }
		}
	}
	if err := json.NewDecoder(resp.Body).Decode(&answer); err != nil {
		return err
	}
	if answer.Error != "" {
		p.t.Fatalf("%s: %s", query, answer.Error)
	}
	for _, r := range answer.Data.Result {
		if !strings.ContainsAny(string(r.Value[1]), "NI") { // NaN and Inf
			return nil
		}
	}
	return fmt.Errorf("no data for %s", query)
}

// dashboardQueries returns the queries of the panels and variables, as Grafana sends them for all namespaces.
func dashboardQueries(t *testing.T) (queries []string) {
	var d struct {
		Templating struct {
			List []struct{ Type, Query string }
		}
		Panels []struct {
			Type, Title string
			Targets     []struct{ Expr string }
		}
	}
	check(t, json.Unmarshal([]byte(read(t, example+"/dashboard.json")), &d))
	for _, v := range d.Templating.List {
		if v.Type == "query" {
			queries = append(queries, regexp.MustCompile(`^label_values\((.+), (\w+)\)$`).ReplaceAllString(v.Query, `count by ($2) ($1)`))
		}
	}
	for _, p := range d.Panels {
		if p.Type != "row" && len(p.Targets) == 0 {
			t.Errorf("the panel %q has no query", p.Title)
		}
		for _, target := range p.Targets {
			queries = append(queries, strings.NewReplacer("$namespace", ".*", "$__rate_interval", "1m").Replace(target.Expr))
		}
	}
	return queries
}

// Prometheus discovers and scrapes a master and a node. It then has data for each query of the dashboard,
// and for each metric that the dashboard or a rule names.
func TestPrometheus(t *testing.T) {
	if testing.Short() {
		t.Skip("Prometheus takes several seconds to discover its targets")
	}
	t.Parallel()
	path, promtool := program(t, "prometheus"), program(t, "promtool")
	c := startCluster(t)
	p := startPrometheus(t, c, path)
	c.startAgent()

	queries := dashboardQueries(t)
	text := strings.Join(queries, "\n")
	for _, r := range rules(t) {
		text += "\n" + r.Expr
	}
	queries = append(queries, regexp.MustCompile(`berth_\w+`).FindAllString(text, -1)...)
	for deadline := time.Now().Add(e2e.Patience); len(queries) > 0; {
		switch err := p.hasData(queries[0]); {
		case err == nil:
			queries = queries[1:]
		case time.Now().After(deadline):
			t.Fatal(err)
		default:
			time.Sleep(200 * time.Millisecond)
		}
	}

	var problems error
	for _, path := range []string{"/metrics", "/v1/nodes/n2/metrics"} {
		lint := exec.CommandContext(t.Context(), promtool, "check", "metrics")
		lint.Stdin = strings.NewReader(c.get("prometheus", path))
		if out, err := lint.CombinedOutput(); err != nil {
			problems = errors.Join(problems, fmt.Errorf("promtool check metrics of %s: %w\n%s", path, err, out))
		}
	}
	check(t, problems)
}
