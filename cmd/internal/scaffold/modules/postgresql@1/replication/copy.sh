# Patroni runs this script to copy the primary. Unlike its own method, an interrupted copy leaves no partial database.
. /module/common.sh
for argument; do
	case $argument in --connstring=*) primary=${argument#*=} ;; esac
done
rm -rf "$PGDATA.new"
# With a slot, the copy would keep WAL without a limit, and could confirm commits like a replica.
pg_basebackup --no-slot -d "$primary" -D "$PGDATA.new" --checkpoint fast
mv -T "$PGDATA.new" "$PGDATA"
sync "$PGDATA/.."
use_parameters
