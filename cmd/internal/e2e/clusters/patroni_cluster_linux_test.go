package clusters

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/daemon/restic/restictest"
)

// patroniWriters inserts rows from each node. It appends the IDs of confirmed rows to a file that outlives the cluster.
const patroniWriters = `
daemon_set "writer" {
  update { min_ready_time = "1s" }
  pod {
    grace = "1s"
    container "psql" {
      image = %q
      env   = { URL = module.%s.url, PGCONNECT_TIMEOUT = "2" }
      command = ["sh", "-c", <<-EOT
        while sleep 0.2; do
          echo 'INSERT INTO t VALUES (gen_random_uuid()) RETURNING id \watch 0.2' | psql -XAtq "$URL" >>/out/confirmed
        done
      EOT
      ]
      mount "out" { path = "/out" }
    }
    volume "out" {
      host_path = %q
      shared    = true
    }
  }
}
`

const (
	patroniModule  = "postgresql-replicated"
	patroniPrimary = "service/pg-primary"
)

var patroniMembers = []string{"pg-0", "pg-1", "pg-2"}

// patroniDrill is a cluster of three nodes with backups, and with clients that write to PostgreSQL.
type patroniDrill struct {
	*initDrill
	out  string // the directory of the writers
	call string // the file with the module block

	// A restore may lose the confirmed rows that are newer than its backup.
	givenUp map[string]bool
}

func startPatroniDrill(t *testing.T, number int) *patroniDrill {
	restictest.Require(t)
	d := &patroniDrill{out: t.TempDir(), givenUp: map[string]bool{}}
	d.initDrill = &initDrill{subnet: fmt.Sprintf("10.233.%d.", 141+number), config: t.TempDir(), stores: t.TempDir()}
	d.realCluster = startReal(t, fmt.Sprint("pat", number), d.subnet+"0/24", fmt.Sprintf("10.%d.0.0/16", 32+number),
		"--services", fmt.Sprintf("10.%d.0.0/16", 36+number), "--masters", "1", "--nodes", "3")
	d.env = append(d.env, "BERTH_BACKUP_PASSPHRASE="+drillPassphrase)
	d.patience = 6 * time.Minute
	t.Cleanup(d.explainFailure)
	d.must(0, "image", "import", patroniArchive(t))
	for _, store := range []string{"nightly", "hourly"} {
		noError(t, os.Mkdir(filepath.Join(d.stores, store), 0o700))
	}
	withImages := strings.Replace(drillBackups, "max_stop", "images = each.key == \"nightly\"\nmax_stop", 1)
	writeFile(t, filepath.Join(d.stores, "main.hcl"), withImages)
	d.must(0, "-C", d.stores, "apply", "--auto-approve", "--var", "stores="+d.stores)
	writeFile(t, filepath.Join(d.config, "main.hcl"), "berth {\nstack = \"wordcount\"\nnamespace = \"wordcount\"\n}\n")
	writeFile(t, filepath.Join(d.out, "confirmed"), "")
	return d
}

type drillCase struct {
	name string
	run  func()
}

// runCases calls check after each case, and stops at the first one that leaves the database broken.
func (d *patroniDrill) runCases(check func(), cases []drillCase) {
	t := d.t
	for _, c := range cases {
		healthy := true
		t.Run(c.name, func(t *testing.T) {
			d.t, healthy = t, false
			c.run()
			check()
			healthy = true
		})
		d.t = t
		if !healthy {
			return
		}
	}
}

func (d *patroniDrill) declareWriters(module string) {
	writeFile(d.t, filepath.Join(d.config, "writer.hcl"), fmt.Sprintf(patroniWriters, patroniImage, module, d.out))
}

func (d *patroniDrill) startWriters(module string) {
	d.declareWriters(module)
	d.apply(0)
	d.awaitWriter(`psql "$URL" -c 'CREATE TABLE t (id uuid)'`, "CREATE TABLE")
	d.awaitWrites()
}

// awaitWriter repeats a script in a client's pod until its output contains a text.
func (d *patroniDrill) awaitWriter(script, want string) {
	d.t.Helper()
	d.awaitExec(want, "daemon_set/writer", "--", "sh", "-c", script)
}

// sql returns the result of a statement, or the error.
func (d *patroniDrill) sql(pod, statement string) string {
	out := d.run("-C", d.config, "exec", pod, "--", "psql", "-U", "postgres", "app", "-XAtc", statement)
	return strings.TrimSpace(out.stdout + out.stderr)
}

func (d *patroniDrill) shell(pod, script string) string {
	d.t.Helper()
	return strings.TrimSpace(d.berth(0, "exec", pod, "--", "sh", "-ec", script))
}

func (d *patroniDrill) confirmed() []string {
	text, err := os.ReadFile(filepath.Join(d.out, "confirmed"))
	noError(d.t, err)
	return strings.Fields(string(text))
}

func (d *patroniDrill) awaitWrites() {
	d.t.Helper()
	want := len(d.confirmed()) + 10
	d.eventually("PostgreSQL confirms rows", func() (string, bool) { return "", len(d.confirmed()) >= want })
}

// checkPause measures the longest time without a confirmed row, from the start of an action until writes continue after it.
func (d *patroniDrill) checkPause(limit time.Duration, action func()) {
	d.t.Helper()
	ctx, stop := context.WithCancel(d.t.Context())
	defer stop()
	var longest time.Duration
	var watcher sync.WaitGroup
	watcher.Go(func() {
		var size int64
		for grown := time.Now(); ctx.Err() == nil; delay(ctx, 50*time.Millisecond) {
			longest = max(longest, time.Since(grown))
			if info, err := os.Stat(filepath.Join(d.out, "confirmed")); err == nil && info.Size() > size {
				size, grown = info.Size(), time.Now()
			}
		}
	})
	action()
	d.awaitWrites()
	stop()
	watcher.Wait()
	d.t.Logf("Writes paused for %.1fs.", longest.Seconds())
	if exceeds(longest, limit) {
		d.t.Errorf("the pause is longer than %s", limit)
	}
}

// roles waits until PostgreSQL has one primary from which both replicas stream, and all are ready.
func (d *patroniDrill) roles() (primary string, replicas []string) {
	d.t.Helper()
	const role = `SELECT CASE WHEN pg_is_in_recovery() THEN 'replica' ELSE 'primary of ' || count(*) END
		FROM pg_stat_replication WHERE state = 'streaming' AND sync_state = 'quorum' AND application_name LIKE 'pg-%'`
	d.eventually("one primary has two replicas", func() (string, bool) {
		delay(d.t.Context(), time.Second)
		primary, replicas = "", nil
		for _, member := range patroniMembers {
			if !d.pod(member).Status.Ready {
				return member + " is not ready", false
			}
			switch answer := d.sql(member, role); answer {
			case "replica":
				replicas = append(replicas, member)
			case "primary of 2":
				primary = member
			default:
				return member + ": " + answer, false
			}
		}
		return fmt.Sprint("replicas: ", replicas), len(replicas) == 2
	})
	return primary, replicas
}

// checkRows waits until the clients write, and some servers have all confirmed rows.
func (d *patroniDrill) checkRows(servers ...string) {
	d.t.Helper()
	d.awaitWrites()
	want := d.confirmed()
	for _, server := range servers {
		d.eventually(server+" has all confirmed rows", func() (string, bool) {
			stored := strings.Fields(d.sql(server, "SELECT id FROM t ORDER BY id"))
			for i, id := range want {
				if _, found := slices.BinarySearch(stored, id); !found && !d.givenUp[id] {
					return fmt.Sprintf("row %d of %d is missing: %s", i+1, len(want), id), false
				}
			}
			return "", true
		})
	}
	d.t.Logf("%v have all %d rows.", servers, len(want)-len(d.givenUp))
}

func (d *patroniDrill) timeline() int64 {
	d.t.Helper()
	primary, _ := d.roles()
	timeline, err := strconv.ParseInt(d.sql(primary, "SELECT left(pg_walfile_name(pg_current_wal_lsn()), 8)"), 16, 64)
	noError(d.t, err)
	return timeline
}

// pod returns a member, or the zero value while it is being replaced.
func (d *patroniDrill) pod(name string) object.Pod {
	for _, p := range get[object.Pod](d.realCluster, "pods", "-n", "wordcount") {
		if p.Name == name {
			return p
		}
	}
	return object.Pod{}
}

func (d *patroniDrill) nodeOf(member string) string { return d.pod(member).Spec.Node }

func (d *patroniDrill) powerOff(hosts ...string) {
	for _, host := range hosts {
		d.must(0, d.dev("stop", host, "--kill")...)
	}
}

func (d *patroniDrill) powerOn(hosts ...string) {
	for _, host := range hosts {
		d.must(0, d.dev("start", host)...)
	}
}

func (d *patroniDrill) destroy(hosts ...string) {
	d.powerOff(hosts...)
	for _, host := range hosts {
		noError(d.t, os.RemoveAll(filepath.Join(d.dir, host)))
	}
}

func (d *patroniDrill) explainFailure() {
	if !d.t.Failed() {
		return
	}
	d.t.Log("\n", d.run("volume", "list", "-A").stdout, d.run("get", "pods", "-A").stdout)
	for _, member := range patroniMembers {
		d.t.Log(member, "\n", d.run("logs", "-n", "wordcount", member, "--tail", "150").stdout)
	}
}
