# Functions for the other scripts. They act on the directory PGDATA.
set -eu
umask 077
export PGUSER=postgres PGDATABASE=postgres

refuse() {
	echo "$*" >&2
	exit 1
}

program_version() { postgres --version | cut -d ' ' -f 3 | sed 's/[^0-9].*//'; }

# Creates an empty database. The directory gets its name last, so an interrupted run begins again.
create_database() {
	[ ! -e "$PGDATA" ] || rmdir "$PGDATA"
	rm -rf "$PGDATA.new"
	initdb -D "$PGDATA.new" -U postgres -E UTF8 --data-checksums --auth-local trust --auth-host scram-sha-256 --no-sync >/dev/null
	echo 'host all all all scram-sha-256' >>"$PGDATA.new/pg_hba.conf"
	printf '%s\n' 'CREATE ROLE app LOGIN CREATEDB' 'CREATE DATABASE app OWNER app' |
		postgres --single -F -D "$PGDATA.new" -c exit_on_error=on postgres >/dev/null
	initdb -D "$PGDATA.new" --sync-only >/dev/null
	mv -T "$PGDATA.new" "$PGDATA"
	sync "$PGDATA/.."
	use_parameters
}

# Deletes the lines that match a pattern. Unlike sed -i, it leaves a whole file after a power cut.
delete_lines() {
	grep -qi "$1" "$2" || return 0
	grep -vi "$1" "$2" >"$2.new" || [ $? = 1 ]
	sync "$2.new"
	mv "$2.new" "$2"
}

# The parameters stay outside the volume, so a revert takes them back. They replace those of ALTER SYSTEM.
use_parameters() {
	file=$PGDATA/postgresql.base.conf # Patroni's name for the original file
	[ -e "$file" ] || file=$PGDATA/postgresql.conf
	include="include_if_exists '/module/parameters.conf'"
	grep -qxF "$include" "$file" || printf '\n%s\n' "$include" >>"$file"
	for name in $PARAMETERS; do delete_lines "^$name *=" "$PGDATA/postgresql.auto.conf"; done
}

# Removes what would make a server wait for other members.
forget_replication() {
	[ ! -e "$PGDATA/postgresql.base.conf" ] || mv "$PGDATA/postgresql.base.conf" "$PGDATA/postgresql.conf"
	delete_lines "^synchronous_standby_names = 'ANY 1 (.)'" "$PGDATA/postgresql.conf"
	delete_lines '^hostssl all,replication postgres' "$PGDATA/pg_hba.conf"
	rm -f "$PGDATA/patroni.dynamic.json" "$PGDATA/standby.signal" "$PGDATA/postgresql.conf.backup" "$PGDATA/postgresql.base.conf.backup"
}

# Patroni also turns a primary into a standby when the other members stop before it.
has_all_commits() { [ ! -e "$PGDATA/standby.signal" ] || [ -e "$PGDATA/../cluster/was-primary" ]; }

# No server runs in a new container, but another process may have the ID in these files.
remove_locks() { rm -f "$PGDATA/postmaster.pid" "$PGHOST/.s.PGSQL.5432.lock"; }

# Starts a server that no client can reach, with further options. It keeps its WAL for the archive.
start_private() { pg_ctl start -s -t 86400 -o "-h '' -k $PGHOST -c archive_command= $*"; }

stop_server() { pg_ctl stop -s -t 86400; }

# Each primary sets the password, so it also matches after a rollback or a restore. The options keep it out of the log.
set_password() {
	PGOPTIONS='-c log_statement=none -c log_min_duration_statement=-1 -c log_min_error_statement=panic -c synchronous_commit=local' \
		psql -Xq -v ON_ERROR_STOP=1 <<-'SQL'
			\set password `printf %s "$PGPASSWORD"`
			ALTER ROLE app PASSWORD :'password';
		SQL
}

create_extensions() {
	for name in $EXTENSIONS; do
		PGOPTIONS='-c synchronous_commit=local -c client_min_messages=warning' psql -Xq -c "CREATE EXTENSION IF NOT EXISTS \"$name\" CASCADE" app
	done
}

# Does everything that has to precede the first client of a server without replicas.
prepare_alone() {
	forget_replication
	start_private
	set_password
	create_extensions
	stop_server
}

# Fails unless the parameters and extensions work in an empty database.
check_inputs() {
	PGDATA=/tmp/check
	rm -rf "$PGDATA"
	create_database
	prepare_alone
	rm -r "$PGDATA"
}

# Creates a database, and loads the output of pg_dumpall with some options into it.
load_from() {
	create_database
	start_private -c archive_mode=off -c fsync=off -c max_worker_processes=0
	rm -f /tmp/dumped
	{ pg_dumpall "$@" && touch /tmp/dumped; } | sh /module/load.sh
	[ -e /tmp/dumped ] || refuse "The dump has failed."
	create_extensions
	stop_server
	initdb --sync-only >/dev/null
}
