# shellcheck shell=sh disable=SC2154
# Usage: upgrade.sh ROLE FROM_VERSION KEEPS_FORMAT
# Restarts a service with a new program. If it keeps crashing, the previous program returns, also if the client has died.
# KEEPS_FORMAT is true if the client knows that the cluster still has the format of the previous program.

unit=berth-$1 from=$2 keeps_format=$3
most_crashes=3 steady_seconds=10

restarts() {
	systemctl show --property=NRestarts "$unit" | sed 's/.*=//'
}

# keeps_crashing watches the service until it has run for a while, or has crashed too often.
keeps_crashing() {
	crashes=0 steady=0 counted=$(restarts)
	while [ "$steady" -lt "$steady_seconds" ] && [ "$crashes" -lt "$most_crashes" ]; do
		sleep 1
		steady=$((steady + 1)) count=$(restarts)
		if [ "$count" != "$counted" ]; then
			crashes=$((crashes + 1)) steady=0 counted=$count
		fi
	done
	[ "$crashes" = "$most_crashes" ]
}

# Both services run the same file, so a master on this machine must be able to read its data with the previous program.
master_can_return() {
	find_data master
	[ -e "$data/raft" ] || return 0
	[ "$keeps_format" = true ] || [ "$(build_field "$previous" format)" = "$(build_field "$berth" format)" ]
}

find_program
systemctl is-enabled --quiet "$unit" || systemctl enable --quiet "$unit"
systemctl restart "$unit"
[ "$(build_field "$previous" berth)" = "$from" ] && master_can_return || exit 0
keeps_crashing || exit 0

journal=$(journalctl --unit "$unit" --lines 100 --output cat --quiet --no-pager _TRANSPORT=stdout | grep -v '^[[:space:]]' | tail -n 12) || :
link_program "$previous" "$berth"
if can_configure; then
	"$berth" cluster configure >/dev/null
fi
systemctl daemon-reload
systemctl restart "$unit"
fail "$unit has crashed $most_crashes times, so this machine has returned to Berth $from. Its journal ended with:
$journal"
