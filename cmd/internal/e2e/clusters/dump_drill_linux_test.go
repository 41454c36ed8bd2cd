package clusters

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/procfs"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/daemon/restic/restictest"
)

// dumpedDatabase starts PostgreSQL as its official image does: a temporary server on the Unix socket, which passes the
// readiness probe, creates the database. Without the variable dump, the volumes have no backup blocks.
const dumpedDatabase = `
variable "store" {}
variable "dump" { default = "" }
variable "load" { default = "pg_restore -d shop" }
variable "timeout" { default = "1h" }

namespace "staging" {}
secret "keys" { data = { passphrase = "example" } }

backup "nightly" {
  volumes  = ["*", "staging/none-*"]
  secret   = secret.keys.name
  max_stop = "5m"
  keep { last = 10 }
  directory { path = var.store }
}

volume "uploads" {
  size   = "16Mi"
  shared = true
  dynamic "backup" {
    for_each = var.dump == "" ? [] : [1]
    content { live = true }
  }
}

deployment "web" {
  replicas = 2
  update { min_ready_time = "10ms" }
  pod {
    grace = "1s"
    volume "uploads" { volume = volume.uploads.name }
    container "web" {
      image   = "shop/postgres:1"
      command = ["/bin/sh", "-c", "touch /uploads/index; exec sleep 100000"]
      mount "uploads" { path = "/uploads" }
    }
  }
}

stateful_set "db" {
  for_each  = toset(["default", namespace.staging.name])
  name      = "db"
  namespace = each.key
  pod {
    volume "data" {
      size = "512Mi"
      dynamic "backup" {
        for_each = var.dump == "" || each.key == "staging" ? [] : [1]
        content {
          dump    = ["/bin/sh", "-c", var.dump]
          load    = ["/bin/sh", "-c", var.load]
          timeout = var.timeout
        }
      }
    }
    container "postgres" {
      image = "shop/postgres:1"
      user  = "postgres"
      env   = { PGHOST = "/tmp", PGUSER = "postgres" }
      command = ["/bin/sh", "-ec", <<-EOT
        if [ ! -e $PGDATA/PG_VERSION ]; then
          initdb -N -A trust
          pg_ctl start -o "-h '' -k /tmp"
          sleep 6
          createdb shop
          pg_ctl stop
        fi
        exec postgres -h '*' -k /tmp -c jit=off
      EOT
      ]
      port "sql" { port = 5432 }
      readiness {
        period  = "2s"
        timeout = "30s"
        exec { command = ["pg_isready"] }
      }
      mount "data" { path = "/var/lib/postgresql/data" }
    }
  }
}
`

// dumpDrill is a cluster with one node that runs dumpedDatabase.
type dumpDrill struct {
	*realCluster
	config, store string
}

func startDumpDrill(t *testing.T, number int) dumpDrill {
	restictest.Require(t)
	needContainers(t)
	shareMachine(t)
	d := dumpDrill{config: t.TempDir(), store: filepath.Join(t.TempDir(), "store")}
	d.realCluster = startReal(t, fmt.Sprint("bdu", number), fmt.Sprintf("10.233.%d.0/24", 226+number), fmt.Sprintf("10.%d.0.0/16", 56+number),
		"--services", fmt.Sprintf("10.%d.0.0/16", 58+number), "--masters", "1", "--nodes", "1")
	d.patience = 5 * time.Minute
	d.must(0, "image", "import", officialPostgres17.archive(t, "shop/postgres:1"))
	restictest.InitStore(t, d.store, "example")
	writeFile(t, filepath.Join(d.config, "main.hcl"), dumpedDatabase)
	return d
}

func (d dumpDrill) apply(variables ...string) {
	d.t.Helper()
	args := []string{"-C", d.config, "apply", "--auto-approve", "--var", "store=" + d.store}
	for _, v := range variables {
		args = append(args, "--var", v)
	}
	d.must(0, args...)
}

// firstAnswer returns the first result of a statement that a member of PostgreSQL gives over TCP.
func firstAnswer(c *realCluster, namespace, pod, database, statement string) string {
	c.t.Helper()
	var out output
	c.eventually(pod+" answers", func() (string, bool) {
		out = c.run("exec", "-n", namespace, pod, "--", "/bin/sh", "-c", `/usr/lib/postgresql/*/bin/psql -XAt -h 127.0.0.1 -U postgres -d "$0" -c "$1"`, database, statement)
		return out.stderr, out.code == 0 || strings.Contains(out.stderr, "ERROR:")
	})
	return strings.TrimSpace(out.stdout + out.stderr)
}

func (d dumpDrill) sql(statement string) {
	firstAnswer(d.realCluster, "default", "db-0", "shop", statement)
}

func (d dumpDrill) wantRows(namespace, want string) {
	d.t.Helper()
	if got := firstAnswer(d.realCluster, namespace, "db-0", "shop", "SELECT count(*) FROM orders"); got != want {
		d.t.Fatalf("the database in %s has %s rows, want %s", namespace, got, want)
	}
}

// backups returns the IDs of the database's backups, oldest first.
func (d dumpDrill) backups() (ids []string) {
	for line := range strings.Lines(d.must(0, "backup", "list", "--volume", "db-0-data").stdout) {
		if strings.Contains(line, "db-0-data") {
			ids = append(ids, strings.Fields(line)[0])
		}
	}
	return ids
}

func (d dumpDrill) wantFailure(out output, text string) {
	d.t.Helper()
	if out.code == 0 || !strings.Contains(strings.Join(strings.Fields(out.stderr), " "), text) {
		d.t.Fatalf("want a failure with %q, got %+v", text, out)
	}
	d.t.Log(out.stderr)
}

// during runs a command, and calls disturb when a process with a word in its command line has appeared.
func (d dumpDrill) during(word string, disturb func(), args ...string) output {
	result := make(chan output, 1)
	go func() { result <- d.run(args...) }()
	d.eventually(word+" runs", func() (string, bool) { return "", len(processes(word)) > 0 })
	disturb()
	return <-result
}

func (d dumpDrill) restartAgent() {
	d.kill("n1")
	d.must(0, d.dev("start", "n1")...)
}

// TestDumpDrill saves and restores PostgreSQL by commands that succeed, fail and are interrupted.
//
//tier:drill 4m
func TestDumpDrill(t *testing.T) {
	const dump = "dump=pg_dump -Fc shop"
	restore := []string{"backup", "restore", "db-0-data", "--auto-approve"}
	d := startDumpDrill(t, 0)
	d.apply()
	d.sql("CREATE TABLE orders AS SELECT generate_series(1, 10) AS id")
	d.must(0, "backup", "run")
	d.sql("INSERT INTO orders SELECT generate_series(11, 200000)")
	d.must(0, "wait", "deployment/web")
	d.eventually("an upload is written", func() (string, bool) {
		out := d.run("exec", "deployment/web", "--", "/bin/sh", "-c", "echo photo >/uploads/one")
		return out.stderr, out.code == 0
	})

	t.Log("Neither the declaration, a backup, a verification nor a failed load restarts a container.")
	before := containers(get[object.Pod](d.realCluster, "pods"))
	d.apply(dump, "load=head -c 100000 | pg_restore -d shop")
	d.must(0, "backup", "run")
	d.sql("DELETE FROM orders WHERE id > 5")
	d.wantFailure(d.run("backup", "verify"), "the load command")
	d.wantFailure(d.run(restore...), "the load command")
	d.apply(dump)
	d.must(0, "backup", "verify")
	d.wantRows("default", "5")
	if after := containers(get[object.Pod](d.realCluster, "pods")); !maps.Equal(before, after) {
		t.Fatalf("the containers were %v, and are %v", before, after)
	}
	d.must(0, "exec", "deployment/web", "--", "/bin/sh", "-c", "rm /uploads/one")
	d.must(0, "backup", "restore", "uploads", "--auto-approve")
	d.eventually("the upload is back", func() (string, bool) {
		out := d.run("exec", "deployment/web", "--", "/bin/sh", "-c", "cat /uploads/one")
		return out.stderr, out.stdout == "photo\n"
	})

	t.Log("A load begins again after a crash of the agent, and the former data serves meanwhile.")
	d.apply(dump, "load=pg_restore -d shop && sleep 15 && : slow-load")
	out := d.during("slow-load", func() {
		d.restartAgent()
		d.wantRows("default", "5")
	}, restore...)
	if out.code != 0 {
		t.Fatalf("%+v", out)
	}
	d.wantRows("default", "200000")

	t.Log("A dump that fails or is cut is no backup.")
	d.apply(dump)
	d.must(0, "backup", "run")
	good := d.backups()
	d.apply(dump + "; exit 3")
	d.wantFailure(d.run("backup", "run"), "exit code 3")
	d.apply(dump+"; sleep 600; : slow-dump", "timeout=15s")
	d.wantFailure(d.during("slow-dump", d.restartAgent, "backup", "run"), "longer than 15s")
	d.apply(dump + "; sleep 600; : hung-dump")
	d.wantFailure(d.during("hung-dump", func() { d.apply(dump + "; sleep 600; : cut-dump") }, "backup", "run"), "its dump was cancelled")
	d.wantFailure(d.during("cut-dump", func() { d.run("exec", "db-0", "--", "/bin/sh", "-c", "kill -QUIT 1") }, "backup", "run"), "the dump command")
	if now := d.backups(); fmt.Sprint(now) != fmt.Sprint(good) {
		t.Fatalf("the backups were %v, and are %v", good, now)
	}

	t.Log("A backup is restored by the method that has made it.")
	d.must(0, append(restore, "-n", "staging", "--from", "default/db-0-data")...)
	d.wantRows("staging", "200000")
	d.must(0, append(restore, "--id", good[0])...)
	d.wantRows("default", "10")

	t.Log("A load that ignores even a small dump restores nothing.")
	d.apply(dump, "load=true")
	d.must(0, "backup", "run")
	d.wantFailure(d.run(restore...), "without reading the whole dump")
	d.wantRows("default", "10")
}

// TestDumpMemory measures how much a dump of DUMP_SIZE random bytes adds to the resident memory of the agent.
func TestDumpMemory(t *testing.T) {
	var size object.Bytes
	if err := size.UnmarshalText([]byte(os.Getenv("DUMP_SIZE"))); err != nil || size == 0 {
		t.Skip("make bench runs it")
	}
	d := startDumpDrill(t, 1)
	d.apply(fmt.Sprintf("dump=dd if=/dev/urandom bs=1M count=%d iflag=fullblock", size>>20))
	d.sql("SELECT 1")
	pid := d.pid("n1")
	memory := func() procfs.ProcStatus {
		agent, err := procfs.NewProc(pid)
		if err != nil {
			t.Fatal(err)
		}
		status, err := agent.NewStatus()
		if err != nil {
			t.Fatal(err)
		}
		return status
	}
	writeFile(t, fmt.Sprintf("/proc/%d/clear_refs", pid), "5") // resets the peak
	before, began := memory(), time.Now()
	d.must(0, "backup", "run")
	added := (float64(memory().VmHWM) - float64(before.VmRSS)) / 1e6
	saved := get[object.PersistentVolume](d.realCluster, "volumes")[0].Status.Backup
	t.Logf("a dump of %s took %s, and added %.1f MB to the %d MB of %s", saved.Size.Human(), time.Since(began).Round(time.Second), added, before.VmRSS/1e6, before.Name)
	if saved.Size != size>>20<<20 || added > 50 {
		t.Errorf("want a dump of %s that adds at most 50 MB", size.Human())
	}
}
