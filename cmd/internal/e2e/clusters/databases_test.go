//go:build linux

package clusters

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/e2e"
)

// replicaWorkload is a configuration of PostgreSQL with a replica, and without an operator.
const replicaWorkload = "testdata/workloads/replica"

// debian makes an image of Debian's packages, as the demo does, and gives it to all nodes.
func (c *realCluster) debian(name string, args ...string) {
	c.t.Helper()
	if _, err := exec.LookPath("apt-cache"); err != nil {
		c.t.Skip("the images are made of Debian's packages")
	}
	c.must(0, "image", "import", once(c.t, e2e.Root, append([]string{"go", "run", "./examples/database/image", "-tag", name}, args...)...))
}

// debianSoftware gives the nodes the images of PostgreSQL, Redis and nginx.
func (c *realCluster) debianSoftware() {
	c.t.Helper()
	conf, _ := filepath.Abs("testdata/nginx.conf")
	c.debian("shop/postgres:1", "-user", "999:999", "-signal", "SIGINT", "postgresql")
	c.debian("t/redis:1", "-user", "999:999", "redis-server")
	c.debian("t/nginx:1", "-signal", "SIGQUIT", "-file", "/etc/nginx.conf="+conf, "nginx")
}

// software is what people run, as its images have it, each with its own stop signal: a
// database in a directory of a node, which one pod alone may write, and others with volumes.
const software = `
variable "release" { default = "1" }
variable "data"    {}

deployment "postgres" {
  pod {
    labels = { app = "postgres" }
    grace  = "20s"

    constraint { # the clients come in by a node that stays
      attribute = "zone"
      operator  = "in"
      values    = ["a", "b"]
    }

    volume "data" { host_path = "${var.data}/postgres" }

    container "postgres" {
      image = "shop/postgres:1"
      pull  = "never"
      env   = { RELEASE = var.release }
      args  = [<<-EOT
        set -e
        export PATH=$(echo /usr/lib/postgresql/*/bin):$PATH
        if [ ! -s /data/PG_VERSION ]; then
          initdb -D /data -A trust -E UTF8 --locale=C
          echo 'host all all all trust' >>/data/pg_hba.conf
        fi
        exec postgres -D /data -c 'listen_addresses=*' -c unix_socket_directories=/tmp -c jit=off
      EOT
      ]

      port "sql" { port = 5432 }
      mount "data" { path = "/data" }

      readiness {
        period  = "500ms"
        timeout = "20s"
        exec { command = ["/bin/sh", "-c", "exec /usr/lib/postgresql/*/bin/pg_isready -h 127.0.0.1"] }
      }
    }
  }
}

stateful_set "redis" {
  pod {
    labels = { app = "redis" }

    volume "data" { size = "256Mi" }

    container "redis" {
      image = "t/redis:1"
      pull  = "never"
      env   = { RELEASE = var.release }
      args  = ["exec redis-server --dir /data --appendonly yes --protected-mode no --save ''"]

      port "redis" { port = 6379 }
      mount "data" { path = "/data" }

      readiness {
        period  = "500ms"
        timeout = "20s"
        tcp { port = "redis" }
      }
    }
  }
}

stateful_set "etcd" {
  replicas = 3
  start    = "together" # none is ready before it has found another

  pod {
    labels = { app = "etcd" }

    volume "data" { size = "256Mi" }

    container "etcd" {
      image = "t/etcd:1"
      pull  = "never"
      env   = { RELEASE = var.release }
      args  = [join(" ", [
        "exec etcd --name ${self.name} --data-dir /data/etcd --enable-v2=false",
        "--initial-cluster ${join(",", [for i in range(3) : "etcd-${i}=http://etcd-${i}.etcd:2380"])}",
        "--listen-peer-urls http://0.0.0.0:2380 --initial-advertise-peer-urls http://${self.name}.etcd:2380",
        "--listen-client-urls http://0.0.0.0:2379 --advertise-client-urls http://${self.name}.etcd:2379",
      ])]

      port "clients" { port = 2379 }
      mount "data" { path = "/data" }

      readiness {
        period  = "500ms"
        timeout = "20s"
        http {
          path = "/health"
          port = "clients"
        }
      }
    }
  }
}

deployment "nginx" {
  replicas = 4

  pod {
    labels = { app = "nginx" }
    grace  = "20s"

    constraint {
      attribute = "zone"
      operator  = "in"
      values    = ["a", "b"]
    }

    container "nginx" {
      image = "t/nginx:1"
      pull  = "never"
      env   = { RELEASE = var.release }
      args  = ["head -c 40000 /dev/zero >/tmp/slow; exec nginx -p /tmp -e stderr -c /etc/nginx.conf"]

      port "http" { port = 80 }

      readiness {
        period  = "500ms"
        timeout = "20s"
        http { port = "http" }
      }
    }
  }
}

service "postgres" {
  selector = deployment.postgres.pod.labels
  type     = "node_port"
  port "sql" { port = 5432 }
}

service "redis" {
  selector = stateful_set.redis.pod.labels
  type     = "node_port"
  port "redis" { port = 6379 }
}

service "etcd" { # in place of the set's own, which would be headless; its members keep their names
  selector = stateful_set.etcd.pod.labels
  type     = "node_port"
  port "clients" { port = 2379 }
}

service "nginx" {
  selector = deployment.nginx.pod.labels
  type     = "node_port"
  port "http" { port = 80 }
}
`

// patience is how long a client of a database tries again before that is an error.
const patience = e2e.Patience

// TestStatefulSoftwareDrill rolls, drains, reboots and kills the nodes of databases while clients
// use them: PostgreSQL in a directory of a node, as a deployment has it, and with a replica
// and volumes, as in replicaWorkload; Redis; and etcd, whose three members keep their
// quorum. They lose and double nothing that they have confirmed, and no client has to try
// again for longer than patience. nginx beside them cuts no request. At last the directory
// becomes a volume, with all that is in it.
//
//tier:drill 2m20s
func TestStatefulSoftwareDrill(t *testing.T) {
	if _, err := exec.LookPath("apt-cache"); err != nil {
		t.Skip("the images are made of Debian's packages")
	}
	shareMachine(t)
	c := startReal(t, "bd", "10.233.10.0/24", "10.242.0.0/16", "--services", "10.243.0.0/16", "--masters", "1", "--nodes", "3")
	c.debianSoftware()
	c.debian("t/etcd:1", "-user", "999:999", "etcd-server")

	// All hosts of a development cluster see one disk, as with storage in the network.
	data := filepath.Join(t.TempDir(), "data")
	if err := errors.Join(os.MkdirAll(filepath.Join(data, "postgres"), 0o700), os.Chown(filepath.Join(data, "postgres"), 999, 999)); err != nil {
		t.Fatal(err)
	}
	dir := filepath.Join(filepath.Dir(c.dir), "software")
	writeFile(t, filepath.Join(dir, "main.hcl"), software)
	apply := func(release string) {
		t.Helper()
		c.must(0, "-C", dir, "apply", "-auto-approve", "-var", "data="+data, "-var", "release="+release)
	}
	apply("1")
	c.must(0, "-C", replicaWorkload, "apply", "-auto-approve", "-var", "image=shop/postgres:1", "-var", "size=512Mi")

	entry := ""
	for _, n := range get[object.Node](c, "nodes") {
		if n.Name == "n3" {
			entry = strings.Split(n.Status.Address, ":")[0]
		}
	}
	address := map[string]string{}
	for _, s := range get[object.Service](c, "services") {
		if s.Spec.Type == "node_port" {
			address[s.Name] = net.JoinHostPort(entry, strconv.Itoa(s.Spec.Ports[0].NodePort))
		}
	}
	for _, at := range address {
		c.eventually("the node that the clients ask knows the services", func() (string, bool) {
			conn, err := net.DialTimeout("tcp", at, time.Second)
			if err != nil {
				return err.Error(), false
			}
			return at, conn.Close() == nil
		})
	}
	ctx, stop := context.WithCancel(t.Context())
	var clients sync.WaitGroup
	start := func(ctx context.Context, run func(context.Context) error) {
		clients.Go(func() {
			if err := run(ctx); err != nil {
				t.Error(err)
			}
		})
	}
	old := &inserts{address: func() string { return "postgres@" + address["postgres"] }}
	primary := &inserts{address: func() string { return "postgres:twelve%20knots@" + c.member("db-0") + ":5432" }}
	redis := &additions{address: address["redis"]}
	etcd := &puts{url: "http://" + address["etcd"] + "/v3/kv/"}
	web := &downloads{url: "http://" + address["nginx"] + "/slow"}
	for _, run := range []func(context.Context) error{old.run, primary.run, redis.run, etcd.run} {
		start(ctx, run)
	}
	browsing, leave := context.WithCancel(ctx)
	start(browsing, web.run)
	t.Cleanup(clients.Wait)
	t.Cleanup(stop)

	apply("2")
	c.must(0, "rollout", "restart", "stateful_set/db")
	c.must(0, "rollout", "status", "stateful_set/db")
	for _, s := range get[object.StatefulSet](c, "stateful_sets") {
		if s.Name == "etcd" && s.Status.Rollout.Lowest != 2 {
			t.Errorf("%d members of etcd were ready at the lowest", s.Status.Rollout.Lowest)
		}
	}
	c.must(0, "node", "drain", "n1", "--allow-outage") // Redis has only one member
	c.must(0, "node", "uncordon", "n1")
	c.must(0, "node", "drain", "n2", "--allow-outage") // all that can move is on n1 now
	c.must(0, "node", "uncordon", "n2")
	apply("3") // and on both again
	database, servers := "", map[string]bool{}
	for _, p := range get[object.Pod](c, "pods") {
		switch {
		case !p.Status.Ready || p.Spec.Stop:
		case strings.HasPrefix(p.Name, "postgres-"):
			database = p.Spec.Node
		case strings.HasPrefix(p.Name, "nginx-"):
			servers[p.Spec.Node] = true
		}
	}
	if len(servers) != 2 || database == "" {
		t.Fatalf("nginx runs on %v and PostgreSQL on %q: a reboot would show nothing", servers, database)
	}
	c.must(0, c.dev("stop", database)...)
	c.must(0, c.dev("start", database)...)
	c.nodesReady()
	leave()

	c.must(0, c.dev("stop", c.home("db-0"), "--kill")...)
	c.must(0, c.dev("start", c.home("db-0"))...)
	for name, done := range map[string]func() int{"PostgreSQL": old.done, "its successor": primary.done, "Redis": redis.done, "etcd": etcd.done} {
		before := done()
		c.eventually(name+" confirms again", func() (string, bool) { return strconv.Itoa(done()), done() > before })
	}

	becomes := strings.NewReplacer(`deployment "postgres"`, `stateful_set "postgres"`, "deployment.postgres", "stateful_set.postgres", `host_path = "${var.data}/postgres"`, `size = "256Mi"`)
	writeFile(t, filepath.Join(dir, "main.hcl"), becomes.Replace(software)+`
import {
  to = volume.postgres-0-data
  id = "`+database+`:${var.data}/postgres"
}
`)
	apply("3")
	if at := c.home("postgres-0"); at != database {
		t.Errorf("postgres-0 is on %s, and its data on %s", at, database)
	}
	before := old.done()
	c.eventually("the data is a volume, and clients go on", func() (string, bool) { return strconv.Itoa(old.done()), old.done() > before })

	stop()
	clients.Wait()
	t.Logf("%d and %d rows (%v and %v at most without an answer), %d members (%v), %d keys (%v), %d downloads",
		old.confirmed, primary.confirmed, old.longest, primary.longest, redis.confirmed, redis.longest, etcd.confirmed, etcd.longest, web.whole)
	if min(old.confirmed, primary.confirmed, redis.confirmed, etcd.confirmed) < 100 || web.whole < 40 {
		t.Error("the clients have done too little to say anything")
	}
	old.check(t)
	primary.check(t)
	redis.check(t)
	etcd.check(t)
	replica := &inserts{address: func() string { return "postgres:twelve%20knots@" + c.member("db-1") + ":5432" }}
	c.eventually("the replica has every row", func() (string, bool) {
		n, err := replica.count(t.Context())
		return fmt.Sprint(n, err), err == nil && n >= primary.confirmed
	})
}

// member returns the address of a pod; it has another one after each start.
func (c *realCluster) member(pod string) string {
	p, _ := c.pod(pod)
	return p.Status.Address
}

// home returns the node of a pod.
func (c *realCluster) home(pod string) string {
	c.t.Helper()
	p, err := c.pod(pod)
	if err != nil {
		c.t.Fatal(err)
	}
	return p.Spec.Node
}

// pod returns a pod. Clients beside the test may call it.
func (c *realCluster) pod(name string) (object.Pod, error) {
	cmd := exec.Command(c.bin, "get", "pod/"+name, "--json")
	cmd.Env = c.env
	out, err := cmd.Output()
	var page struct {
		Items []object.Pod `json:"items"`
	}
	if err == nil {
		err = json.Unmarshal(out, &page)
	}
	if err != nil || len(page.Items) != 1 {
		return object.Pod{}, fmt.Errorf("pod %s: %d found, %w", name, len(page.Items), err)
	}
	return page.Items[0], nil
}

// retrying is a client that does its work again until it is confirmed.
type retrying struct {
	confirmed int
	longest   time.Duration // between two confirmations
	so        atomic.Int64  // confirmed, for others to read
}

// done returns how much was confirmed until now.
func (r *retrying) done() int { return int(r.so.Load()) }

// run does work number 0, 1, 2 … with connections of connect, until ctx ends. It returns an
// error if a work was not confirmed within the client's patience.
func (r *retrying) run(ctx context.Context, name string, connect func(context.Context) (work func(context.Context, int) error, done func(), err error)) error {
	last := time.Now()
	pause := time.NewTicker(20 * time.Millisecond)
	defer pause.Stop()
	for ctx.Err() == nil {
		try, cancel := context.WithTimeout(ctx, 5*time.Second)
		work, done, err := connect(try)
		cancel()
		for err == nil && ctx.Err() == nil {
			try, cancel := context.WithTimeout(ctx, 5*time.Second)
			if err = work(try, r.confirmed); err == nil {
				r.confirmed++
				r.so.Store(int64(r.confirmed))
				r.longest = max(r.longest, time.Since(last))
				last = time.Now()
				<-pause.C
			}
			cancel()
		}
		if done != nil {
			done()
		}
		if ctx.Err() == nil && time.Since(last) > patience {
			return fmt.Errorf("%s did not confirm number %d for %v: %w", name, r.confirmed, patience, err)
		}
		select {
		case <-pause.C:
		case <-ctx.Done():
		}
	}
	return nil
}

// inserts adds rows to a table.
type inserts struct {
	retrying
	address func() string // USER[:PASSWORD]@HOST:PORT, which may be another one each time
}

func (i *inserts) connect(ctx context.Context) (*pgx.Conn, error) {
	return pgx.Connect(ctx, "postgres://"+i.address()+"/postgres?sslmode=disable")
}

func (i *inserts) run(ctx context.Context) error {
	return i.retrying.run(ctx, "PostgreSQL", func(ctx context.Context) (func(context.Context, int) error, func(), error) {
		conn, err := i.connect(ctx)
		if err != nil {
			return nil, nil, err
		}
		_, err = conn.Exec(ctx, `CREATE TABLE IF NOT EXISTS orders (id int PRIMARY KEY, made timestamptz DEFAULT now())`)
		return func(ctx context.Context, n int) error {
				_, err := conn.Exec(ctx, `INSERT INTO orders (id) VALUES ($1) ON CONFLICT DO NOTHING`, n)
				return err
			}, func() {
				ctx, cancel := context.WithTimeout(context.Background(), time.Second)
				defer cancel()
				_ = conn.Close(ctx) // it may be broken
			}, err
	})
}

// count returns how many rows there are.
func (i *inserts) count(ctx context.Context) (n int, err error) {
	ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	conn, err := i.connect(ctx)
	if err != nil {
		return 0, err
	}
	defer conn.Close(ctx)
	return n, conn.QueryRow(ctx, `SELECT count(*) FROM orders`).Scan(&n)
}

// check reads the table without its index, which would hide rows that are there twice.
func (i *inserts) check(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	conn, err := i.connect(ctx)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close(ctx)
	var rows, different, confirmed int
	if _, err := conn.Exec(ctx, `SET enable_indexscan = off; SET enable_indexonlyscan = off; SET enable_bitmapscan = off`); err != nil {
		t.Fatal(err)
	}
	err = conn.QueryRow(ctx, `SELECT count(*), count(DISTINCT id), count(DISTINCT id) FILTER (WHERE id < $1) FROM orders`, i.confirmed).Scan(&rows, &different, &confirmed)
	if err != nil {
		t.Fatal(err)
	}
	if rows != different || confirmed != i.confirmed {
		t.Errorf("the table has %d rows with %d different keys, and %d of %d confirmed ones", rows, different, confirmed, i.confirmed)
	}
	if _, err := conn.Exec(ctx, `REINDEX TABLE orders`); err != nil {
		t.Error(err)
	}
}

// additions adds members to a list of Redis, each at its place.
type additions struct {
	retrying
	address string
}

// redisCommand sends one command and returns its answer, a number.
func redisCommand(ctx context.Context, conn net.Conn, in *bufio.Reader, format string, args ...any) (int, error) {
	if deadline, ok := ctx.Deadline(); ok {
		if err := conn.SetDeadline(deadline); err != nil {
			return 0, err
		}
	}
	if _, err := fmt.Fprintf(conn, format+"\r\n", args...); err != nil {
		return 0, err
	}
	line, err := in.ReadString('\n')
	if err != nil {
		return 0, err
	}
	n, err := strconv.Atoi(strings.TrimPrefix(strings.TrimSpace(line), ":"))
	if err != nil {
		return 0, fmt.Errorf("Redis says %q", line)
	}
	return n, nil
}

func (a *additions) run(ctx context.Context) error {
	return a.retrying.run(ctx, "Redis", func(ctx context.Context) (func(context.Context, int) error, func(), error) {
		conn, err := new(net.Dialer).DialContext(ctx, "tcp", a.address)
		if err != nil {
			return nil, nil, err
		}
		in := bufio.NewReader(conn)
		return func(ctx context.Context, n int) error {
			_, err := redisCommand(ctx, conn, in, "SADD orders %d", n)
			return err
		}, func() { _ = conn.Close() }, nil
	})
}

func (a *additions) check(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", a.address)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	in := bufio.NewReader(conn)
	members, err := redisCommand(ctx, conn, in, "SCARD orders")
	if err != nil {
		t.Fatal(err)
	}
	if members != a.confirmed && members != a.confirmed+1 { // the last one may have come without its answer
		t.Errorf("Redis has %d members, and has confirmed %d", members, a.confirmed)
	}
	for n := range a.confirmed {
		if there, err := redisCommand(ctx, conn, in, "SISMEMBER orders %d", n); err != nil || there != 1 {
			t.Fatalf("Redis has lost member %d of %d: %v", n, a.confirmed, err)
		}
	}
}

// puts writes keys into etcd, through its gateway for JSON.
type puts struct {
	retrying
	url string
}

// ask sends one question and reads the answer.
func (p *puts) ask(ctx context.Context, what string, question, answer any) error {
	body, err := json.Marshal(question)
	if err != nil {
		return err
	}
	q, err := http.NewRequestWithContext(ctx, http.MethodPost, p.url+what, bytes.NewReader(body))
	if err != nil {
		return err
	}
	client := http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
	r, err := client.Do(q)
	if err != nil {
		return err
	}
	defer r.Body.Close()
	if r.StatusCode != http.StatusOK {
		return fmt.Errorf("etcd says %s", r.Status)
	}
	return json.NewDecoder(r.Body).Decode(answer)
}

func (p *puts) run(ctx context.Context) error {
	return p.retrying.run(ctx, "etcd", func(context.Context) (func(context.Context, int) error, func(), error) {
		return func(ctx context.Context, n int) error {
			return p.ask(ctx, "put", map[string][]byte{"key": fmt.Append(nil, "order/", n), "value": []byte("made")}, &struct{}{})
		}, nil, nil
	})
}

func (p *puts) check(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	var have struct {
		Keys []struct{ Key []byte } `json:"kvs"`
	}
	if err := p.ask(ctx, "range", map[string]any{"key": []byte("order/"), "range_end": []byte("order0"), "keys_only": true}, &have); err != nil {
		t.Fatal(err)
	}
	there := map[string]bool{}
	for _, k := range have.Keys {
		there[string(k.Key)] = true
	}
	for n := range p.confirmed {
		if !there[fmt.Sprint("order/", n)] {
			t.Fatalf("etcd has lost key %d of %d", n, p.confirmed)
		}
	}
}

// downloads gets a file of 40,000 bytes that takes two seconds, with 20 clients.
type downloads struct {
	url   string
	mu    sync.Mutex
	whole int
}

func (d *downloads) run(ctx context.Context) error {
	client := &http.Client{Transport: &http.Transport{DisableKeepAlives: true}, Timeout: patience}
	errs := make(chan error, 20)
	for range cap(errs) {
		go func() {
			for ctx.Err() == nil {
				if err := d.get(client); err != nil {
					errs <- err
					return
				}
			}
			errs <- nil
		}()
	}
	var all error
	for range cap(errs) {
		all = errors.Join(all, <-errs)
	}
	return all
}

// get downloads once. It is never cut by this side: each request is to end well.
func (d *downloads) get(client *http.Client) error {
	r, err := client.Get(d.url)
	if err != nil {
		return err
	}
	defer r.Body.Close()
	n, err := io.Copy(io.Discard, r.Body)
	if err != nil || n != 40000 || r.StatusCode != http.StatusOK {
		return fmt.Errorf("nginx cut a request: %s, %d of 40000 bytes, %w", r.Status, n, err)
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.whole++
	return nil
}
