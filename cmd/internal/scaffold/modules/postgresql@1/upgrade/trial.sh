# Usage: trial.sh MAX_PAUSE_SECONDS
# Loads a dump of the running server into the new version, and discards the result.
. /module/common.sh
export PGCONNECT_TIMEOUT=5

ask() { psql -XAt -h "$SERVER" -U app -c "$1" app; }

# The network policy may take a moment to admit this pod.
for _ in 1 2 3 4 5 6; do version=$(ask 'SHOW server_version_num') && break || sleep 2; done
if [ -z "$version" ] && ask '' 2>&1 | grep -q 'Name or service not known'; then
	echo "There is no server yet, as in a new environment."
	exit
fi
[ -n "$version" ] || refuse "$SERVER does not answer. To upgrade without a trial, set upgrade.trial = false."
if [ $((version / 10000)) = "$(program_version)" ]; then
	echo "The server already has this version."
	exit
fi
[ "$(ask 'SELECT pg_is_in_recovery()')" = f ] ||
	refuse "The upgrade needs the first member as the primary. Run: berth exec ${SERVER%%.*} -- patronictl switchover --force --candidate ${SERVER%%.*}"

echo "The trial dumps as the role app. If that role cannot read everything, grant it pg_read_all_data, or set upgrade.trial = false."
began=$(date +%s)
load_from -h "$SERVER" -U app --no-role-passwords
pause=$(($(date +%s) - began))
echo "The trial has succeeded. The upgrade pauses the database for about $pause seconds, plus a restart."
[ "$pause" -le "$1" ] || refuse "That is longer than upgrade.max_pause_seconds. Nothing was changed. To accept the pause, raise that value."
