package clusters

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/cli"
	"github.com/berthdev/berth/cmd/internal/daemon/restic/restictest"
)

// databaseClients has psql and redis-cli in a pod that gets the URLs of the modules.
const databaseClients = `
deployment "client" {
  update { min_ready_time = "1s" }
  pod {
    grace = "1s"
    container "psql" {
      image   = "postgres:18-trixie"
      command = ["sh", "-c", "sleep 9999"]
      env     = { URL = module.postgresql.url }
    }
    container "redis-cli" {
      image   = "redis:8"
      command = ["sh", "-c", "sleep 9999"]
      env     = { URL = module.redis.url }
    }
  }
}
`

// TestDatabaseModulesDrill follows docs/databases.md, and asks psql and redis-cli for their data after each step.
//
//tier:drill 4m
func TestDatabaseModulesDrill(t *testing.T) {
	d := startInitDrill(t, 0)
	d.must(0, "image", "import", officialRedis8.archive(t, "docker.io/library/redis:8"))
	writeFile(t, filepath.Join(d.config, "main.hcl"), `berth { namespace = "wordcount" }`)
	d.berth(0, "init", "--with", "postgresql,redis")
	writeFile(t, filepath.Join(d.config, "client.hcl"), databaseClients)
	d.edit("postgresql.hcl", "2Gi", "512Mi")
	d.edit("redis.hcl", "2Gi", "64Mi")
	d.apply(0)
	d.awaitClient("psql", `"$URL" -c "CREATE DATABASE second" -c "CREATE TABLE t AS SELECT 'saved' AS v"`, "SELECT 1")
	d.awaitClient("redis-cli", `-u "$URL" SET k saved`, "OK")
	d.berth(0, "exec", "postgresql-0", "--", "psql", "-U", "postgres", "app", "-c", "CREATE ROLE reader; GRANT SELECT ON t TO reader")
	hasData := func(want string) {
		t.Helper()
		d.awaitClient("psql", `"$URL" -c "SELECT v FROM t, pg_database WHERE datname = 'second'"`, want)
		d.awaitClient("redis-cli", `-u "$URL" GET k`, want)
	}
	d.backUp()
	d.awaitClient("psql", `"$URL" -c "UPDATE t SET v = 'newer'"`, "UPDATE 1")
	d.awaitClient("redis-cli", `-u "$URL" SET k newer`, "OK")

	t.Log("a password change")
	oldURL := strings.TrimSpace(d.berth(0, "exec", "deployment/client", "-c", "psql", "--", "sh", "-c", `echo "$URL"`))
	writeFile(t, filepath.Join(d.config, "secrets.auto.hclvars"), fmt.Sprintf("postgresql_password = %q\nredis_password = %[1]q\n", `a'b"c\d$e@f/%:&é`))
	d.apply(0)
	hasData("newer")
	d.awaitClient("psql", "'"+oldURL+"' -l", "password authentication failed")
	d.awaitClient("redis-cli", "-h redis GET k", "NOAUTH")

	t.Log("drains and power cuts")
	for _, node := range []string{"n1", "n2"} {
		d.must(0, "node", "drain", node, "--move-volumes", "--auto-approve")
		hasData("newer")
		d.must(0, "node", "uncordon", node)
	}
	d.must(0, d.dev("stop", "n1", "--kill")...)
	d.must(0, d.dev("start", "n1")...)
	hasData("newer")

	t.Log("a restore from before the password change")
	d.berth(0, "backup", "restore", "postgresql-0-v18", "--auto-approve")
	d.berth(0, "backup", "restore", "redis-0-v8", "--auto-approve")
	hasData("saved")

	t.Log("new major versions; Debian has only one of each, so the images stay")
	d.edit("postgresql.hcl", "= 18", "= 19\nimage = \"postgres:18-trixie\"")
	d.edit("redis.hcl", "= 8", "= 9\nimage = \"redis:8\"")
	d.contains(d.apply(cli.ExitPolicy), "would have an empty volume")
	writeFile(t, filepath.Join(d.config, "upgrade.hcl"), "removed { from = volume.postgresql-0-v18 }\nremoved { from = volume.redis-0-v8 }\n")
	d.apply(0)
	d.berth(0, "backup", "restore", "postgresql-0-v19", "--from", "wordcount/postgresql-0-v18", "--auto-approve")
	d.berth(0, "backup", "restore", "redis-0-v9", "--from", "wordcount/redis-0-v8", "--auto-approve")
	hasData("saved")

	t.Log("the network policy")
	d.edit("postgresql.hcl", "= 19", "= 19\nclients = { app = \"other\" }")
	d.apply(0)
	d.awaitClient("psql", `"$URL&connect_timeout=2" -l`, "timeout expired")
}

// initDrill is a cluster with backups and a stand-in for the official image of PostgreSQL, and a directory for `berth init`.
type initDrill struct {
	*realCluster
	subnet string // without the last number
	config string
	stores string
}

func startInitDrill(t *testing.T, number int) *initDrill {
	restictest.Require(t)
	d := &initDrill{subnet: fmt.Sprintf("10.233.%d.", 236+number), config: filepath.Join(t.TempDir(), "wordcount"), stores: t.TempDir()}
	d.realCluster = startReal(t, fmt.Sprint("ini", number), d.subnet+"0/24", fmt.Sprintf("10.%d.0.0/16", 62+number),
		"--services", fmt.Sprintf("10.%d.0.0/16", 66+number), "--masters", "1", "--nodes", "2")
	d.env = append(d.env, "BERTH_BACKUP_PASSPHRASE="+drillPassphrase)
	d.patience = 2 * time.Minute
	d.must(0, "image", "import", officialPostgres18.archive(t, "docker.io/library/postgres:18-trixie"))
	for _, store := range []string{"nightly", "hourly"} {
		noError(t, os.Mkdir(filepath.Join(d.stores, store), 0o700))
	}
	writeFile(t, filepath.Join(d.stores, "main.hcl"), drillBackups)
	d.must(0, "-C", d.stores, "apply", "--auto-approve", "--var", "stores="+d.stores)
	return d
}

// berth runs a command in the directory of the configuration, and returns its output.
func (d *initDrill) berth(code int, args ...string) string {
	d.t.Helper()
	out := d.must(code, append([]string{"-C", d.config}, args...)...)
	if code == 0 {
		return out.stdout
	}
	return out.stdout + out.stderr
}

func (d *initDrill) apply(code int) string {
	d.t.Helper()
	return d.berth(code, "apply", "--auto-approve")
}

func (d *initDrill) contains(text, want string) {
	d.t.Helper()
	if !strings.Contains(text, want) {
		d.t.Fatalf("%q is missing from:\n%s", want, text)
	}
}

func (d *initDrill) edit(name, from, to string) {
	d.t.Helper()
	path := filepath.Join(d.config, name)
	text, err := os.ReadFile(path)
	noError(d.t, err)
	d.contains(string(text), from)
	writeFile(d.t, path, strings.Replace(string(text), from, to, 1))
}

// backUp runs a backup, which must leave all containers running.
func (d *initDrill) backUp() {
	d.t.Helper()
	running := func() map[string]string {
		isOfJob := func(p object.Pod) bool { return p.Owner.Kind == object.KindJob } // it comes and goes by its schedule
		return containers(slices.DeleteFunc(get[object.Pod](d.realCluster, "pods", "-n", "wordcount"), isOfJob))
	}
	before := running()
	d.must(0, "backup", "run", "-n", "ops", "nightly")
	if after := running(); len(before) == 0 || !maps.Equal(before, after) {
		d.t.Errorf("the backup has changed the containers from %v to %v", before, after)
	}
}

// awaitClient repeats a command of databaseClients until its output contains a text.
func (d *initDrill) awaitClient(program, arguments, want string) {
	d.t.Helper()
	d.awaitExec(want, "deployment/client", "-c", program, "--", "sh", "-c", program+" "+arguments)
}

func (d *initDrill) awaitExec(want string, args ...string) {
	d.t.Helper()
	d.eventually("the database answers "+want, func() (string, bool) {
		out := d.run(append([]string{"-C", d.config, "exec"}, args...)...)
		return out.stdout + out.stderr, strings.Contains(out.stdout+out.stderr, want)
	})
}
