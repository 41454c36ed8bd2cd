package clusters

import (
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/berthdev/berth/cmd/internal/cli"
	"github.com/berthdev/berth/cmd/internal/e2e"
)

var databaseMiB = flag.Int("postgresql.mib", 100, "size of the database that grows to three members")

// TestPostgreSQLDrill takes the single server of ef38018e to the current module and to three members, while clients write.
//
//tier:drill 9m
func TestPostgreSQLDrill(t *testing.T) {
	d := startPatroniDrill(t, 1)
	d.addReleasedModule("single", "postgresql")
	d.startWriters("postgresql")
	d.runCases(func() { d.checkRows(patroniPrimary) }, []drillCase{
		{"adoption", d.adoptWithDump},
		{"bad-parameter", d.mistypeSingleParameter},
		{"repair", d.repairSettings},
		{"extensions", d.restoreExtensions},
		{"growth", d.grow},
		{"scale-down", d.refuseScaleDown},
		{"scale-down-after-failover", d.refuseScaleDownAfterFailover},
		{"failed-restore", d.failRestore},
		{"undo", d.undoRestore},
		{"shrink", d.shrink},
	})
}

// addReleasedModule calls the copy of a module that ef38018e has written into a project.
func (d *patroniDrill) addReleasedModule(project, module string) {
	archive := filepath.Join(e2e.Root, "cmd/internal/e2e/released/testdata/ef38018e.init.tgz")
	noError(d.t, exec.CommandContext(d.t.Context(), "tar", "-xzf", archive, "-C", d.config, "--strip-components=2", "./"+project+"/modules/"+module).Run())
	d.callModule(module, "./modules/"+module)
}

func (d *patroniDrill) callModule(module, source string) {
	d.call = module + ".hcl"
	writeFile(d.t, filepath.Join(d.config, d.call), fmt.Sprintf("variable \"password\" { sensitive = true }\nmodule %q {\nsource = %q\n}\n", module, source))
	d.set("name", `"pg"`, "major_version", "17", "size", `"4Gi"`, "password", "var.password", "image", `"`+patroniImage+`"`)
	d.berth(0, "init")
	d.berth(0, "secret", "generate", "password")
}

// set replaces inputs of the module, given as names and expressions.
func (d *patroniDrill) set(inputs ...string) {
	path := filepath.Join(d.config, d.call)
	content, err := os.ReadFile(path)
	noError(d.t, err)
	text := strings.TrimSuffix(string(content), "}\n")
	for ; len(inputs) > 0; inputs = inputs[2:] {
		text = regexp.MustCompile(`(?m)^ *`+inputs[0]+` *=.*\n`).ReplaceAllString(text, "") + inputs[0] + " = " + inputs[1] + "\n"
	}
	writeFile(d.t, path, text+"}\n")
}

func (d *patroniDrill) adopt() {
	d.contains(d.berth(0, "init", "--upgrade"), "+ berth:postgresql at")
	noError(d.t, os.RemoveAll(filepath.Join(d.config, "modules")))
	d.apply(0)
}

func (d *patroniDrill) adoptWithDump() {
	saved := len(d.confirmed())
	d.backUp()
	d.adopt()
	d.checkRows(patroniPrimary)
	d.restoreTo(saved)
}

// restoreTo restores the database, which may lose all but the first confirmed rows.
func (d *patroniDrill) restoreTo(rows int, flags ...string) string {
	d.t.Helper()
	out := d.berth(0, append([]string{"backup", "restore", "pg-0-v17", "--auto-approve"}, flags...)...)
	d.t.Log(out)
	d.awaitWrites()
	d.giveUp(d.confirmed()[rows:])
	return out
}

func (d *patroniDrill) giveUp(rows []string) {
	for _, id := range rows {
		d.givenUp[id] = true
	}
}

func (d *patroniDrill) mistypeSingleParameter() {
	d.set("parameters", `{ shared_preload_libraries = "pg_stat_statement" }`)
	d.contains(d.apply(cli.ExitFailed), `could not access file "pg_stat_statement"`)
	d.set("parameters", "{}")
}

func (d *patroniDrill) repairSettings() {
	const advice = "pod/pg-0 -- sh"
	d.sql("pg-0", "ALTER SYSTEM SET shared_preload_libraries = 'pg_stat_statements,pg_cron'")
	d.berth(0, "rollout", "restart", "stateful_set/pg")
	d.eventually("why names the repair", func() (string, bool) {
		out := d.berth(0, "why", "stateful_set/pg")
		return out, strings.Contains(out, advice)
	})
	d.awaitExec(advice, "pg-0", "--", "true")
	d.berth(0, "run", "pod/pg-0", "--", "sh", "-c", `sed -i /preload/d "$PGDATA/postgresql.auto.conf"`)
}

func (d *patroniDrill) restoreExtensions() {
	d.sql("pg-0", "ALTER SYSTEM SET max_connections = 50")
	d.set("extensions", `["vector", "pg_cron"]`, "memory_mib", "1024",
		"parameters", `{ shared_preload_libraries = "pg_stat_statements,pg_cron", "cron.database_name" = "app", max_connections = 300 }`)
	d.apply(0)
	d.contains(d.sql("pg-0", "SHOW max_connections"), "300")
	d.awaitWriter(`psql "$URL" -c 'CREATE EXTENSION IF NOT EXISTS vector; CREATE TABLE v (e vector(3))'`, "CREATE TABLE")
	saved := len(d.confirmed())
	d.backUp()
	d.restoreTo(saved)
	d.contains(d.sql("pg-0", "SELECT current_setting('max_connections'), current_setting('shared_buffers'), count(*) FROM v, cron.job"), "300|256MB|0")
}

func (d *patroniDrill) grow() {
	d.sql("pg-0", fmt.Sprintf("CREATE TABLE ballast AS SELECT repeat(md5(i::text), 31) FROM generate_series(1, %d * 896) i; CHECKPOINT", *databaseMiB))
	d.t.Log(d.sql("pg-0", "SELECT pg_size_pretty(pg_database_size('app'))"))
	url := d.shell("daemon_set/writer", `echo "$URL"`)
	d.set("members", "3")
	d.checkPause(15*time.Second, func() { d.t.Log(d.apply(0)) })
	d.roles()
	d.checkRows(patroniMembers...)
	d.contains(d.shell("daemon_set/writer", `echo "$URL"`), url)
	d.awaitExec("synchronous_mode_strict: true", "pg-0", "--", "patronictl", "show-config")
	d.sql("pg-0", "DROP TABLE ballast")
}

func (d *patroniDrill) switchTo(member string) {
	if primary, _ := d.roles(); primary != member {
		d.shell(primary, "patronictl switchover --force --candidate "+member)
	}
	d.awaitExec(member, patroniPrimary, "--", "sh", "-c", "echo $BERTH_POD")
	d.roles()
}

func (d *patroniDrill) refuseScaleDown() {
	d.contains(d.berth(cli.ExitPolicy, "scale", "stateful_set/pg=1", "--auto-approve"), "from 3 to 1")
	d.berth(cli.ExitPolicy, "rollback", "--auto-approve")
	d.switchTo("pg-2")
	d.contains(d.berth(cli.ExitPolicy, "scale", "stateful_set/pg=2", "--auto-approve"), "primary, pg-2")
}

// refuseScaleDownAfterFailover tries to return to the first member while it lacks the rows since its loss of power.
func (d *patroniDrill) refuseScaleDownAfterFailover() {
	d.switchTo("pg-0")
	node := d.nodeOf("pg-0")
	d.powerOff(node)
	d.eventually("another member is the primary", func() (string, bool) {
		for _, member := range patroniMembers[1:] {
			if pod := d.pod(member); pod.IsPrimary() {
				return "", true
			}
		}
		return "", false
	})
	d.awaitWrites()
	d.set("members", "1")
	d.contains(d.berth(cli.ExitPolicy, "apply", "--auto-approve", "--allow-outage"), "Volume has outdated data")
	d.contains(d.berth(cli.ExitPolicy, "scale", "stateful_set/pg=1", "--auto-approve", "--allow-outage"), "its last primary")
	d.set("members", "3")
	d.powerOn(node)
	d.roles()
}

// failRestore has a schema that works, but whose dump cannot be loaded, because a dump clears the search path.
func (d *patroniDrill) failRestore() {
	d.contains(d.sql(patroniPrimary, `CREATE EXTENSION unaccent;
		CREATE FUNCTION folded(text) RETURNS text IMMUTABLE LANGUAGE sql AS 'SELECT unaccent($1)';
		CREATE TABLE towns (name text, key text GENERATED ALWAYS AS (folded(name)) STORED); INSERT INTO towns VALUES ('Nice')`), "INSERT")
	d.contains(d.must(0, "backup", "run", "-n", "ops", "nightly").stdout, "1 volume")
	before := d.pod("pg-0").Created
	d.contains(d.berth(cli.ExitError, "backup", "restore", "pg-0-v17", "--auto-approve"), "unaccent")
	if d.pod("pg-0").Created != before {
		d.t.Error("the failed restore has replaced a member")
	}
	d.sql(patroniPrimary, "DROP TABLE towns")
}

func (d *patroniDrill) undoRestore() {
	d.backUp()
	d.must(0, "backup", "verify", "-n", "ops", "nightly")
	d.sql(patroniPrimary, "CREATE TABLE later AS SELECT 'not in the dump'")
	out := d.restoreTo(len(d.confirmed()))
	d.roles()
	d.contains(d.sql(patroniPrimary, "TABLE later"), "does not exist")
	d.undo(out)
	d.roles()
	d.contains(d.sql(patroniPrimary, "TABLE later"), "not in the dump")
}

// undo runs the command that a restore has printed. That loses the rows since the restore.
func (d *patroniDrill) undo(restore string) {
	command := regexp.MustCompile(`To undo the restore: berth (.*)`).FindStringSubmatch(restore)
	if command == nil {
		d.t.Fatalf("no command undoes this restore:\n%s", restore)
	}
	d.t.Log(d.berth(0, append(strings.Fields(command[1]), "--auto-approve")...))
	d.awaitExec("not in the dump", patroniPrimary, "--", "psql", "-U", "postgres", "app", "-c", "TABLE later")
	confirmed := d.confirmed()
	for i := len(confirmed) - 1; !d.givenUp[confirmed[i]]; i-- {
		d.givenUp[confirmed[i]] = true
	}
}

func (d *patroniDrill) shrink() {
	d.switchTo("pg-0")
	d.set("members", "1")
	d.apply(cli.ExitPolicy)
	d.berth(0, "apply", "--auto-approve", "--allow-outage")
	d.set("members", "3")
	d.contains(d.apply(cli.ExitPolicy), "Volume has outdated data")
}

// TestMajorUpgradeDrill upgrades a single server from the PostgreSQL of Debian 12 to that of Debian 13. For three members,
// only the version number changes, because Debian 12 lacks Patroni 4.
//
//tier:drill 4m
func TestMajorUpgradeDrill(t *testing.T) {
	const former = "lab.test/postgres:15"
	d := startPatroniDrill(t, 2)
	d.must(0, "image", "import", officialPostgres15.archive(t, former))
	d.callModule("postgresql", "berth:postgresql")
	d.set("major_version", "15", "image", `"`+former+`"`)
	d.startWriters("postgresql")
	upgrade := func(code int, options string) string {
		d.set("major_version", "17", "image", `"`+patroniImage+`"`, "upgrade", fmt.Sprintf("{ from = 15, image = %q, %s }", former, options))
		out := d.apply(code)
		if strings.Contains(out, "Image volume has no mount") {
			d.t.Errorf("the upgrade has a false warning:\n%s", out)
		}
		return out
	}
	d.runCases(func() { d.checkRows(patroniPrimary) }, []drillCase{
		{"trial", func() {
			before := d.pod("pg-0").Created
			d.contains(upgrade(cli.ExitFailed, "max_pause_seconds = 0"), "pauses the database for about")
			d.sql("pg-0", "CREATE EXTENSION adminpack") // version 17 no longer has it
			d.contains(upgrade(cli.ExitFailed, ""), "adminpack")
			if d.pod("pg-0").Created != before {
				d.t.Error("a trial has restarted the server")
			}
		}},
		{"failed-load", func() {
			d.contains(upgrade(cli.ExitFailed, "trial = false"), "adminpack")
			d.contains(d.sql("pg-0", "DROP EXTENSION adminpack"), "DROP")
		}},
		{"upgrade", func() {
			d.checkPause(time.Minute, func() { d.t.Log(upgrade(0, "")) })
			d.contains(d.sql("pg-0", "SELECT version()"), "PostgreSQL 17")
			d.contains(d.berth(cli.ExitPolicy, "rollback", "--auto-approve"), "Volume has outdated data")
		}},
		{"cleanup", func() {
			d.set("upgrade", "null", "members", "3")
			d.apply(0)
			d.contains(d.berth(0, "volume", "list"), "pg-0-v15")
		}},
		{"replicated", func() {
			d.set("major_version", "18", "upgrade", fmt.Sprintf("{ from = 17, image = %q }", patroniImage))
			d.abortAfterUpgrade()
			d.apply(0)
			d.roles()
			d.checkRows(patroniMembers...)
		}},
	})
}

const crashingClient = `
deployment "client" {
  depends_on = [module.postgresql]
  pod {
    container "client" {
      image   = %q
      command = ["false"]
    }
  }
}
`

// abortAfterUpgrade releases a major upgrade together with a client that crashes, and aborts that release.
func (d *patroniDrill) abortAfterUpgrade() {
	file := filepath.Join(d.config, "client.hcl")
	writeFile(d.t, file, fmt.Sprintf(crashingClient, patroniImage))
	d.contains(d.apply(cli.ExitFailed), "Nothing was reverted")
	d.awaitWrites()
	d.berth(0, "rollout", "abort", "--stack", "wordcount")
	d.eventually("the release is reverted", func() (string, bool) {
		out := d.berth(cli.ExitFailed, "rollout", "status", "--stack", "wordcount")
		return out, strings.Contains(out, "The other changes were reverted")
	})
	if pods := d.berth(0, "get", "pods"); strings.Contains(pods, "client-") {
		d.t.Errorf("the abort has kept the client:\n%s", pods)
	}
	d.awaitWrites()
	d.checkRows(patroniPrimary)
	noError(d.t, os.Remove(file))
}
