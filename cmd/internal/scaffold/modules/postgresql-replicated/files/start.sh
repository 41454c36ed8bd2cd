# Checks that the image suits the volume, and runs the member.
set -eu
trap exit INT TERM # process 1 ignores signals without a handler
umask 077
export PGUSER=postgres PGDATABASE=postgres

refuse() {
	echo "$*" >&2
	exit 1
}

# Quorum commits need version 4. Some older versions also lose confirmed rows after a network partition.
patroni=$(python3 -c 'from patroni.version import __version__; print(__version__)') ||
	refuse "The image lacks Patroni. Remove the module's input image, or build it from image/Dockerfile."
[ "${patroni%%.*}" -ge 4 ] || refuse "Patroni $patroni is too old. Use an image with version 4 or later."

if [ -e "$PGDATA/PG_VERSION" ]; then
	program=$(postgres --version | cut -d ' ' -f 3 | sed 's/[^0-9].*//')
	data=$(cat "$PGDATA/PG_VERSION")
	[ "$data" = "$program" ] ||
		refuse "PostgreSQL $program cannot open the data of version $data, which is unchanged. Upgrade with a dump and a restore."
fi

cd "$(dirname "$PGDATA")"
if [ ! -d cluster ] && [ -n "$(find . -name PG_VERSION 2>/dev/null)" ]; then
	refuse "The volume has the data of another PostgreSQL server, which is unchanged. Move it with a dump and a restore."
fi
mkdir -p cluster

if [ "${BERTH_POD_ADDRESS%%.*}" = 127 ]; then
	# This is the copy of the pod without a network, in which Berth loads a dump.
	sh /module/create.sh
	postgres -h '*' -k "$PGHOST" -c synchronous_standby_names= &
else
	python3 -Bu /module/member.py &
fi

# The shell remains process 1, and reaps orphans.
trap 'kill $!; wait $!; exit' INT TERM
wait $!
