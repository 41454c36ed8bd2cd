# The volume's dump command. A lost volume is replayed from the archive, so the archive must get everything that the dump
# has. A bucket that does not answer only delays the dump.
set -eu
pg_dumpall -U postgres

segment=$(psql -XAt -U postgres -c 'SELECT pg_walfile_name(pg_switch_wal()) WHERE NOT pg_is_in_recovery()' postgres)
for _ in $(seq 100); do
	[ -e "$PGDATA/pg_wal/archive_status/$segment.ready" ] || break
	sleep 0.2
done
