# shellcheck shell=sh disable=SC2154
# Usage: snapshot.sh
# Saves a snapshot on this master, and prints its path. The five latest are kept, because a resumed apply saves another.

log_in berth-apply
umask 077
mkdir -p "$data/snapshots"
file=$data/snapshots/before-apply-$(date -u +%Y%m%dT%H%M%SZ).snap
"$berth" snapshot save "$file" >/dev/null
set -- "$data"/snapshots/before-apply-*.snap
while [ $# -gt 5 ]; do
	[ "$1" = "$file" ] || rm "$1"
	shift
done
echo "$file"
