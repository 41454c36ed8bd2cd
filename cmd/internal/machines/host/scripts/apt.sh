# shellcheck shell=sh
# Functions for the scripts that install packages.

# On Ubuntu, needrestart would restart every service whose program has been replaced.
export DEBIAN_FRONTEND=noninteractive APT_LISTCHANGES_FRONTEND=none NEEDRESTART_SUSPEND=1

# when_unlocked COMMAND... repeats a command for up to ten minutes while another process has a lock of apt or dpkg, as
# automatic updates do on a new server. The option DPkg::Lock::Timeout covers neither apt-get update nor dpkg.
when_unlocked() {
	deadline=$(($(date +%s) + 600))
	until output=$("$@" 2>&1 </dev/null); do
		case $output in
		*'Could not get lock'* | *'locked by'*) patient=$(($(date +%s) < deadline)) ;;
		*) patient=0 ;;
		esac
		if [ "$patient" = 0 ]; then
			printf '%s\n' "$output" | tail -n 12 >&2
			return 1
		fi
		printf '%s\n' "$output" | grep -m 1 lock >/run/berth-apt-wait # the client shows it
		sleep 2
		rm -f /run/berth-apt-wait
	done
}

# finish_dpkg completes an interrupted installation. What dpkg cannot repair alone is left to apt_install.
finish_dpkg() {
	# With SYSTEMD_OFFLINE, systemctl ignores the restarts in the scripts of Berth's package.
	when_unlocked env SYSTEMD_OFFLINE=1 dpkg --configure berth 2>/dev/null || :
	when_unlocked dpkg --force-confdef --force-confold --configure --pending || :
}

# apt_install ARGUMENT... never removes a package, such as Docker's containerd.io.
apt_install() {
	when_unlocked apt-get install --quiet --yes --no-remove --no-install-recommends \
		-o Dpkg::Use-Pty=0 -o Dpkg::Options::=--force-confdef -o Dpkg::Options::=--force-confold "$@"
}
