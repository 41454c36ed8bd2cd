package clusters

import (
	"testing"

	"github.com/berthdev/berth/cmd/internal/cli"
)

// TestPatroniMigrationDrill moves from the single server to the replicated module and back, as
// docs/databases.md describes. The clients never stop trying to write.
//
//tier:drill 3m
func TestPatroniMigrationDrill(t *testing.T) {
	d := startPatroniDrill(t, 1)
	d.addModule("postgresql")
	d.startWriters("postgresql")
	d.addModule(patroniModule)
	d.apply(0)

	t.Log("another source alone is refused")
	d.edit("postgresql.hcl", `modules/postgresql"`, "modules/postgresql-replicated\"\nname = \"other\"")
	d.contains(d.berth(cli.ExitPolicy, "apply", "--auto-approve", "--var", "postgresql_password=plain"), "empty volume")
	d.edit("postgresql.hcl", "modules/postgresql-replicated\"\nname = \"other\"", `modules/postgresql"`)

	editAccess := func(script string) {
		d.shell("postgresql-0", "sed -i '"+script+"' /var/lib/postgresql/pgdata/pg_hba.conf")
		d.berth(0, "rollout", "restart", "stateful_set/postgresql")
		d.berth(0, "rollout", "status", "stateful_set/postgresql")
	}
	move := func(from, to string) {
		d.must(0, "backup", "run", "-n", "ops", "nightly")
		d.berth(0, "backup", "restore", to, "--from", "wordcount/"+from, "--auto-approve")
	}

	t.Log("the user gives up before the switch")
	editAccess("s/^host/#host/")
	editAccess("s/^#host/host/")
	d.checkRows("postgresql-0")

	t.Log("the release that switches fails after it has written rows")
	editAccess("s/^host/#host/")
	move("postgresql-0-v17", "pg-0-v17")
	d.roles()
	before := len(d.confirmed())
	d.declareWriters(patroniModule)
	d.edit("writer.hcl", "while sleep 0.2", "for once in 1")
	d.edit("writer.hcl", `\watch 0.2`, "")
	d.edit("writer.hcl", "done", "done; exit 1")
	d.apply(cli.ExitFailed)
	if len(d.confirmed()) == before {
		t.Error("the failed release has written no row")
	}
	d.awaitWriter(`psql "$URL" -l`, "no pg_hba.conf entry")

	t.Log("the switch")
	d.declareWriters(patroniModule)
	d.apply(0)
	d.checkRows(patroniMembers...)

	t.Log("a rollback, and the way back")
	d.berth(0, "rollback", "--auto-approve")
	d.awaitWriter(`psql "$URL" -l`, "no pg_hba.conf entry")
	move("pg-0-v17", "postgresql-0-v17")
	d.checkRows("postgresql-0")
}
