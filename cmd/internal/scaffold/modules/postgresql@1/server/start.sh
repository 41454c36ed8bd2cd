# Checks that the image suits the volume, and runs the member. This script replaces the image's entry point, which sets
# the password only at the first start.
. /module/common.sh
trap exit INT TERM # process 1 ignores signals without a handler

# The shell remains process 1. PostgreSQL would take the orphan of a canceled dump for a crash, and disconnect all clients.
supervise() {
	signal=$1
	shift
	"$@" &
	trap 'hurry_archive; kill -$signal $!; wait $!; exit' INT TERM
	wait $!
	exit
}

hurry_archive() {
	touch /tmp/stopping
	[ ! -s /tmp/pushing ] || kill "$(cat /tmp/pushing)" || true # it may just have ended
}

start_archiver() {
	[ "${ARCHIVES-}" = true ] || return 0
	command -v pgbackrest >/dev/null && command -v python3 >/dev/null || refuse "The archive needs an image with pgBackRest and Python."
	while true; do python3 -Bu /module/archiver.py || sleep 10; done &
}

if [ -n "${MEMBERS-}" ]; then
	# Quorum commits need version 4. Some older versions also lose confirmed rows after a network partition.
	patroni=$(python3 -c 'from patroni.version import __version__; print(__version__)') ||
		refuse "The image lacks Patroni. Install it, or remove the module's input image."
	[ "${patroni%%.*}" -ge 4 ] || refuse "Patroni $patroni is too old. Use an image with version 4 or later."
fi

cd "$(dirname "$PGDATA")"
if [ "${BERTH_POD_ADDRESS%%.*}" = 127 ]; then
	# This is the copy of the pod without a network, in which Berth loads a dump. Without workers, no scheduled job runs.
	create_database
	supervise INT postgres -h '*' -k "$PGHOST" -c archive_mode=off -c max_worker_processes=0
fi

if [ -d /former ]; then
	sh /module/upgrade.sh &
	wait $!
fi

if [ -e "$PGDATA/PG_VERSION" ]; then
	[ "$(cat "$PGDATA/PG_VERSION")" = "$(program_version)" ] ||
		refuse "PostgreSQL $(program_version) cannot open the data of version $(cat "$PGDATA/PG_VERSION"), which is unchanged. Use the module's input upgrade."
	[ ! -e "$PGDATA/global/pg_control.old" ] ||
		refuse "This data is outdated, because it was upgraded. Apply the newer major_version again, without the input upgrade."
	remove_locks
	use_parameters
elif [ ! -d cluster ] && [ -n "$(find . -name PG_VERSION ! -path './pgdata.*' 2>/dev/null)" ]; then
	refuse "The volume has the data of another PostgreSQL server, which is unchanged. Move it with a dump and a restore."
fi

if [ -n "${MEMBERS-}" ]; then
	mkdir -p cluster
	start_archiver
	supervise TERM python3 -Bu /module/member.py
fi

if [ ! -e "$PGDATA/PG_VERSION" ]; then
	[ "${BERTH_REJOIN-}" != true ] || refuse "This member has yet to copy the data of the others. Set members = 3."
	create_database
fi
has_all_commits || refuse "This member was a replica, and may lack commits. Set members = 3, and make it the primary first."
prepare_alone
rm -rf cluster
start_archiver
supervise INT postgres -h '*' -k "$PGHOST"
