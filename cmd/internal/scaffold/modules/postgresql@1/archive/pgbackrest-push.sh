# Usage: pgbackrest-push.sh FILE QUEUE_MIB
# PostgreSQL's archive_command. It gives WAL up before that fills the volume, and archiver.py then takes a new backup.
# pgBackRest looks for its name in that command.
set -eu
waiting=$((16 * $(find pg_wal/archive_status -name '*.ready' | wc -l)))
free_mib() { python3 -c 'import shutil; print(shutil.disk_usage("pg_wal").free >> 20)'; }
is_too_much() { [ $waiting -gt "$1" ] || { [ $waiting -gt 128 ] && [ $waiting -gt "$(free_mib)" ]; }; }

if is_too_much "$2" && [ "${1%.history}" = "$1" ]; then
	echo "Too much WAL waits for the archive, so it will lack $1." >&2
	touch /tmp/archive-gap
	exit
fi
[ -s /tmp/stanza ] || exit 1 # archiver.py has not reached the bucket yet

# A bucket that does not answer must not delay a restart. start.sh cancels a running push, and the next ones are brief.
if [ -e /tmp/stopping ]; then
	timeout 3 pgbackrest --stanza="$(cat /tmp/stanza)" archive-push "$1" && exit
	rm /tmp/stanza
	exit 1
fi
timeout 120 pgbackrest --stanza="$(cat /tmp/stanza)" archive-push "$1" &
echo $! >/tmp/pushing
trap 'rm /tmp/pushing' EXIT
wait $! || exit 1
