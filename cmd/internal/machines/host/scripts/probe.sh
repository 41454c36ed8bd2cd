# shellcheck shell=sh disable=SC2154
# Usage: probe.sh PROGRAM...
# Describes the machine without changing it. A command that fails ends the script before the last section.

print_if_exists() {
	[ ! -e "$1" ] || cat "$1"
}

describe_system() {
	section boot
	cat /proc/sys/kernel/random/boot_id
	section reboot
	if [ -e /run/reboot-required ]; then
		echo yes
	elif have dnf; then
		dnf --cacheonly --disablerepo='*' needs-restarting -r 2>/dev/null | grep 'Reboot is required' || :
	fi
	section controllers
	print_if_exists /sys/fs/cgroup/cgroup.controllers
	for file in /sys/fs/cgroup/*/tasks; do # cgroup v1
		controller=${file%/*}
		[ ! -e "$file" ] || echo "${controller##*/}"
	done
	section programs
	for name in apt-get dnf unattended-upgrade "$@"; do
		if have "$name"; then echo "$name"; fi
	done
	section unconfigured
	if have dpkg-query; then
		dpkg-query --show --showformat='${db:Status-Status} ${Package}\n' | awk '/^(half-|unpacked)/ { print $2 }'
	fi
	section mark
	print_if_exists "$mark"
	section guard
	print_if_exists "$guard"
	section distribution
	print_if_exists /etc/os-release
	if have apt-config; then
		section updater
		updater_state
		section time
		time_services
	fi
}

describe_mounts() {
	section mounted
	findmnt --raw --noheadings --output TARGET
	section mountpoints
	findmnt --fstab --raw --noheadings --output TARGET 2>/dev/null || : # it fails for an empty table
	for file in /etc/systemd/system/*.mount; do
		[ ! -f "$file" ] || sed -n 's/^Where *= *//p' "$file"
	done
}

describe_network() {
	section addresses
	hostname -I 2>/dev/null || :
	section links
	ip -oneline address show scope global 2>/dev/null || :
	section routes
	cat /proc/net/route
	section firewall
	if grep -qs '^ENABLED=yes' /etc/ufw/ufw.conf && have ufw; then
		echo ufw
	elif have firewall-cmd && systemctl is-active --quiet firewalld; then
		echo firewalld
	elif have nft && nft list chain inet filter input 2>/dev/null | grep -Eq 'drop|reject'; then
		echo nftables
	fi

	# A blank machine may lack ss. Each line has the address and the inode of a listening socket.
	section listeners
	set -- /proc/net/tcp*
	listeners=$(awk '$4 == "0A" { print $2, $10 }' "$@")
	echo "$listeners"

	# Each line has an inode, a process ID, whether that process belongs to Berth's services, and its name.
	section owners
	sockets=$(echo "$listeners" | awk '{ print "socket:[" $2 "]" }')
	find /proc/[0-9]*/fd -maxdepth 1 -lname 'socket:*' -printf '%l %h\n' 2>/dev/null | grep -F "$sockets" |
		sed 's|socket:\[\([0-9]*\)\] .*/\([0-9]*\)/fd|\1 \2|' |
		while read -r inode pid; do
			read -r name 2>/dev/null <"/proc/$pid/comm" || continue
			owner=other
			if grep -Eqs '/berth-(master|node|path-test-[0-9]+)\.service' "/proc/$pid/cgroup"; then owner=berth; fi
			echo "$inode $pid $owner $name"
		done
}

describe_program() {
	find_program
	section program
	echo "$berth"
	section previous
	"$previous" version --json 2>/dev/null || :
	installed=
	[ -e "$berth" ] || return 0
	section installed
	installed=$("$berth" version --json) || installed= # a damaged program is installed again
	echo "$installed"
	[ "$berth" != /usr/local/bin/berth ] || return 0 # packages do not use that directory
	section packager
	if have dpkg-query && dpkg-query --listfiles berth 2>/dev/null | grep -qxF "$berth"; then
		echo deb
	elif have rpm && rpm --quiet --query --file "$berth"; then
		echo rpm
	fi
}

describe_process() {
	find_line "$1"
	[ -n "$line" ] || return 0
	section "$1.unit"
	unit=$(systemctl show --property=MainPID,ActiveState,SubState "berth-$1")
	echo "$unit"
	process=/proc/$(echo "$unit" | sed -n 's/^MainPID=//p')
	# Right after a start, the process is still a copy of systemd.
	grep -qszx "$1" "$process/cmdline" || return 0
	section "$1.started"
	grep -sz '^FLAGS=' "$process/environ" | tr -d '\000'
	section "$1.running"
	# shellcheck disable=SC3013 # dash and Bash have -ef
	if [ "$process/exe" -ef "$berth" ] && [ -n "$installed" ]; then
		echo "$installed"
	else
		"$process/exe" version --json || [ ! -e "$process/exe" ] || fail "cannot read the version of the running $1"
	fi
}

# listed PATH reports whether a file exists. Unlike test -e, it does not take an I/O error for a missing file.
listed() {
	error=$(ls -d "$1" 2>&1) && return 0
	case $error in
	*'No such file or directory') return 1 ;;
	esac
	fail "$error"
}

describe_data() {
	find_data "$1"
	section "$1.command"
	printf '%s\n' "${arguments%"$flags"}"
	section "$1.flags"
	printf '%s\n' "$flags"
	section "$1.data"
	readlink -m "$data"

	existing=$data
	while [ ! -e "$existing" ] && [ ! -L "$existing" ]; do
		existing=$(dirname "$existing")
	done
	section "$1.free"
	[ ! -e "$existing" ] || stat --file-system --format='%a %S' "$existing"

	section "$1.has"
	if [ ! -e "$existing" ]; then echo broken-link; fi
	if listed "$settings/$1.env"; then echo settings; fi
	if [ -e "$state/$1.declared-flags" ]; then echo declared-flags; fi
	if [ -e "$data/recovery.services" ]; then echo recovered-data; fi
	if [ -e "$recovered" ]; then echo recovered; fi
	if [ -e "$data/leaving" ]; then echo leaving; fi
	if [ -e "$data/pki/ca.crt" ] || [ -e "$data/pki/ca.key" ]; then echo keys; fi
	if [ -e "$data/admin/config" ]; then echo admin; fi
	if [ -s "$data/raft/raft.db" ]; then echo log; fi
	for file in "$data"/agent/data/*; do
		if [ -e "$file" ]; then echo volumes; fi
	done

	section "$1.address"
	print_if_exists "$data/address"
	if listed "$data/pki/tls.pem"; then
		section "$1.certificate" # without the private key in the same file
		sed -n '/^-----BEGIN CERTIFICATE/,/^-----END CERTIFICATE/p' "$data/pki/tls.pem"
	fi
}

section uname
uname -srm
if [ -d /run/systemd/system ]; then
	section systemd
	describe_system "$@"
	describe_mounts
	describe_network
	describe_program
	for role in master node; do
		describe_process $role
		describe_data $role
	done
fi
section end
