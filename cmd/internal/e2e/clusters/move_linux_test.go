package clusters

import (
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/object"
)

const movingDatabase = `
variable "size" {}
variable "path" {}

volume_class "enforced" {
  enforce = true
  directory { path = var.path }
}

stateful_set "db" {
  pod {
    labels = { app = "db" }

    volume "data" { size = var.size }

    container "postgres" {
      image = "shop/postgres:1"
      pull  = "never"
      args  = [<<-EOT
        set -e
        export PATH=$(echo /usr/lib/postgresql/*/bin):$PATH
        if [ ! -s /data/PG_VERSION ]; then
          initdb -D /data -A trust -E UTF8 --locale=C --no-sync
          echo 'host all all all trust' >>/data/pg_hba.conf
        fi
        exec postgres -D /data -c 'listen_addresses=*' -c unix_socket_directories=/tmp -c jit=off
      EOT
      ]

      port "sql" { port = 5432 }
      mount "data" { path = "/data" }

      readiness {
        period  = "250ms"
        timeout = "20s"
        exec { command = ["/bin/sh", "-c", "exec /usr/lib/postgresql/*/bin/pg_isready -h 127.0.0.1"] }
      }
    }
  }
}

service "db" {
  selector = stateful_set.db.pod.labels
  type     = "node_port"
  port "sql" { port = 5432 }
}
`

// movingCluster has two nodes, and PostgreSQL with a volume on one of them.
type movingCluster struct {
	*realCluster
	from, to string
	orders   *inserts
	plan     []string // the arguments that plan its stack
}

func startMoving(t *testing.T, size object.Bytes) *movingCluster {
	for _, tool := range []string{"apt-cache", "rsync"} {
		if _, err := exec.LookPath(tool); err != nil {
			t.Skipf("%s is not installed; make setup does it", tool)
		}
	}
	c := &movingCluster{realCluster: startReal(t, "bv", "10.233.13.0/24", "10.226.0.0/16", "--services", "10.227.0.0/16", "--masters", "1", "--nodes", "2")}
	c.debian("shop/postgres:1", "-user", "999:999", "-signal", "SIGINT", "postgresql")
	dir := filepath.Join(filepath.Dir(c.dir), "stack")
	writeFile(t, filepath.Join(dir, "main.hcl"), movingDatabase)
	variables := []string{"-var", "size=" + size.String(), "-var", "path=" + filepath.Dir(c.dir)}
	c.plan = append([]string{"-C", dir, "plan", "--detailed-exitcode"}, variables...)
	c.must(0, append([]string{"-C", dir, "apply", "-auto-approve"}, variables...)...)
	if c.from, c.to = c.home("db-0"), "n2"; c.from == c.to {
		c.to = "n1"
	}
	entry, _, _ := strings.Cut(get[object.Node](c.realCluster, "node/"+c.from)[0].Status.Address, ":")
	address := net.JoinHostPort(entry, strconv.Itoa(get[object.Service](c.realCluster, "service/db")[0].Spec.Ports[0].NodePort))
	c.orders = &inserts{address: func() string { return "postgres@" + address }}
	return c
}

// write inserts orders until the result is called, which checks that none is lost.
func (c *movingCluster) write() (stop func()) {
	ctx, cancel := context.WithCancel(c.t.Context())
	var client sync.WaitGroup
	client.Go(func() {
		if err := c.orders.run(ctx); err != nil {
			c.t.Error(err)
		}
	})
	c.t.Cleanup(func() { cancel(); client.Wait() })
	c.awaitOrders()
	return func() {
		c.awaitOrders()
		cancel()
		client.Wait()
		c.orders.check(c.t)
	}
}

func (c *movingCluster) awaitOrders() {
	c.t.Helper()
	before := c.orders.done()
	c.eventually("PostgreSQL confirms orders", func() (string, bool) { return strconv.Itoa(c.orders.done()), c.orders.done() > before+5 })
}

// copies returns the directories that the volume has on a node.
func (c *movingCluster) copies(node string) []string {
	found, _ := filepath.Glob(filepath.Join(c.dir, node, "agent", "data", "default.db-0-data.*")) // the pattern is valid
	return found
}

// TestVolumeMovesDrill moves PostgreSQL to another node and to another class while a client writes.
//
//tier:drill 40s
func TestVolumeMovesDrill(t *testing.T) {
	shareMachine(t)
	c := startMoving(t, 256<<20)
	stop := c.write()
	if len(c.copies(c.from)) != 1 {
		t.Fatalf("%s has the data in %q", c.from, c.copies(c.from))
	}
	t.Log(c.must(0, "node", "drain", c.from, "--move-volumes", "--auto-approve").stdout)
	if at := c.home("db-0"); at != c.to {
		t.Fatalf("db-0 is on %s", at)
	}
	c.eventually("the old data is deleted", func() (string, bool) { return fmt.Sprint(c.copies(c.from)), len(c.copies(c.from)) == 0 })
	c.must(0, "node", "uncordon", c.from)
	c.must(0, c.plan...)
	c.awaitOrders()

	t.Log(c.must(0, "volume", "move", "db-0-data", "--class", "enforced", "--auto-approve").stdout)
	stop()
	if x := get[object.PersistentVolume](c.realCluster, "volume/db-0-data")[0]; !x.Spec.Source.Enforced || x.Spec.Node != c.to {
		t.Errorf("the volume is at %+v", x.Location())
	}
	c.must(0, c.plan...)
}

// TestMoveSpeed moves a PostgreSQL of MOVE_SIZE that takes 50 inserts per second, and compares that with rsync.
func TestMoveSpeed(t *testing.T) {
	var size object.Bytes
	if err := size.UnmarshalText([]byte(os.Getenv("MOVE_SIZE"))); err != nil || size == 0 {
		t.Skip("make bench runs it")
	}
	c := startMoving(t, size+1<<30)
	c.fill(max(size/2, size-1<<30)) // the rest is its write-ahead log
	stop := c.write()

	data, plain := c.copies(c.from)[0], filepath.Join(filepath.Dir(c.dir), "plain")
	shell := func(script string) time.Duration {
		began := time.Now()
		if out, err := exec.Command("sh", "-c", script, "sh", data, plain).CombinedOutput(); err != nil {
			t.Fatalf("%s: %v\n%s", script, err, out)
		}
		return time.Since(began)
	}
	shell(`sync -f "$1"`)
	cached := shell(`rsync --archive "$1/" "$2" || [ $? = 24 ]`)
	rsync := cached + shell(`sync -f "$2"`) // a move has to write its copy to the disk, too
	shell(`rm -r "$2" && sync -f "$1"`)

	before, began := c.peakMemory(), time.Now()
	t.Log(c.must(0, "volume", "move", "db-0-data", "--to", c.to, "--auto-approve").stdout)
	took := time.Since(began)
	stop()
	pause, grown := c.orders.longest, c.peakMemory()-before
	t.Logf("move of %s: %.1f s, which is %.2f times (goal: 1.5) the %.1f s of a local rsync (%.1f s before its sync); the client waited %.1f s; %d rows, none lost; the agents' peak memory grew by %s",
		size.Human(), took.Seconds(), took.Seconds()/rsync.Seconds(), rsync.Seconds(), cached.Seconds(), pause.Seconds(), c.orders.confirmed, grown.Human())
	if pause >= 5*time.Second || grown > 64<<20 {
		t.Error("the client must wait less than 5 s, and the memory must grow by at most 64Mi")
	}
}

// fill adds rows until the database has a size.
func (c *movingCluster) fill(size object.Bytes) {
	ctx := c.t.Context()
	c.eventually("the node port leads to PostgreSQL", func() (string, bool) {
		conn, err := c.orders.connect(ctx)
		return fmt.Sprint(err), err == nil && conn.Close(ctx) == nil
	})
	conn, err := c.orders.connect(ctx)
	if err != nil {
		c.t.Fatal(err)
	}
	defer conn.Close(ctx)
	for _, statement := range []string{
		fmt.Sprintf(`CREATE TABLE history AS SELECT n, repeat(md5(n::text), 30) AS text FROM generate_series(1, %d) AS n`, size>>10),
		`VACUUM (FREEZE, ANALYZE) history`, `CHECKPOINT`,
	} {
		if _, err := conn.Exec(ctx, statement); err != nil {
			c.t.Fatal(err)
		}
	}
}

// peakMemory returns the sum of the highest resident sizes that the two agents have had.
func (c *movingCluster) peakMemory() (sum object.Bytes) {
	for _, node := range []string{c.from, c.to} {
		status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", c.pid(node)))
		_, rest, _ := strings.Cut(string(status), "VmHWM:")
		var kib object.Bytes
		if _, scanErr := fmt.Sscanf(strings.TrimSpace(rest), "%d", (*int64)(&kib)); err != nil || scanErr != nil {
			c.t.Fatal(err, scanErr)
		}
		sum += kib << 10
	}
	return sum
}
