# Creates an empty database. The directory gets its name last, so an interrupted run begins again.
set -eu
[ ! -e "$PGDATA" ] || rmdir "$PGDATA"
rm -rf "$PGDATA.new"
initdb -D "$PGDATA.new" -U postgres -E UTF8 --data-checksums --auth-local trust --auth-host scram-sha-256 --no-sync --no-instructions
printf '%s\n' 'CREATE ROLE app LOGIN CREATEDB' 'CREATE DATABASE app OWNER app' |
	postgres --single -F -D "$PGDATA.new" -c exit_on_error=on postgres >/dev/null

# Even in strict mode, Patroni leaves this parameter out when a primary restarts without replicas.
echo "synchronous_standby_names = 'ANY 1 (*)'" >>"$PGDATA.new/postgresql.conf"

initdb -D "$PGDATA.new" --sync-only
mv -T "$PGDATA.new" "$PGDATA"
sync "$PGDATA/.."
