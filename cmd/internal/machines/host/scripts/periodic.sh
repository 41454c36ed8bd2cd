# shellcheck shell=sh
# Functions that read the state of automatic updates and of the time service.

update_timers='apt-daily.timer apt-daily-upgrade.timer'

# periodic NAME prints a setting of apt's daily jobs, or nothing if no file sets it.
periodic() {
	apt-config dump --format '%v' "APT::Periodic::$1"
}

# updater_state prints on, off, or refused if the owner has turned it off.
updater_state() {
	# shellcheck disable=SC2086 # it has two words
	timers=$(systemctl is-enabled $update_timers 2>/dev/null) || :
	lists=$(periodic Update-Package-Lists) upgrades=$(periodic Unattended-Upgrade)
	case " $(periodic Enable) $lists $upgrades $timers" in
	*' 0 '* | *masked*) echo refused ;;
	*disabled*) echo off ;;
	*) if [ -n "$lists" ] && [ -n "$upgrades" ]; then echo on; else echo off; fi ;;
	esac
}

# time_services prints the unit and the state of each time service that is installed.
time_services() {
	systemctl list-unit-files --no-legend systemd-timesyncd.service chrony.service ntpsec.service ntp.service openntpd.service |
		awk '$2 != "alias" { print $1, $2 }'
}
