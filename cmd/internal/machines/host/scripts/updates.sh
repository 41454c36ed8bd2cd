# shellcheck shell=sh disable=SC2154
# Usage: updates.sh
# Turns on the installed updater and a time service. It overrides no setting of the owner, and unmasks no unit.

if [ "$(updater_state)" = off ]; then
	for name in Update-Package-Lists Unattended-Upgrade; do
		[ -n "$(periodic $name)" ] || echo "APT::Periodic::$name \"1\";" >>/etc/apt/apt.conf.d/19berth-updates
	done
	# shellcheck disable=SC2086 # it has two words
	systemctl enable --quiet --now $update_timers
fi

services=$(time_services)
disabled=$(echo "$services" | awk '$2 == "disabled" { print $1; exit }')
if [ -n "$disabled" ] && ! echo "$services" | grep -q ' enabled$'; then
	systemctl enable --quiet --now "$disabled"
fi
