#!/bin/bash
# Usage: box.sh COMMAND...
#
# Runs a command as if it had a machine of its own, without an outside link. All processes end with the command.
# KEEP=1 keeps the files.
set -eu
cgroups=/sys/fs/cgroup
kubelet_settings='vm/overcommit_memory vm/panic_on_oom kernel/panic kernel/panic_on_oops kernel/keys/root_maxkeys kernel/keys/root_maxbytes'

fail() {
	echo "box: $*" >&2
	exit 1
}

host_settings() {
	(cd /proc/sys && grep -s . $kubelet_settings net/netfilter/nf_conntrack_{max,buckets}) || true
}

clean_up() {
	kill -9 $(jobs -p) 2>/dev/null || true
	# A control group can be removed only after its last process has ended.
	for _ in $(seq 100); do
		find $cgroups/*/"${BOX##*/}" -depth -type d -delete 2>/dev/null && break
		sleep .2
	done
	if [ -n "${KEEP:-}" ]; then
		echo "box: the logs and configurations are in $BOX/work" >&2
	else
		rm -rf --one-file-system "$BOX"
	fi
	# Settings may have been added by a kernel module that was loaded meanwhile.
	if grep -vxFf <(host_settings) <<<"$settings_before" >&2; then
		fail "these kernel settings of the host have changed"
	fi
}

create_cgroups() {
	local name=${BOX##*/}
	for hierarchy in $cgroups/*; do
		mkdir "$hierarchy/$name"
	done
	for file in cpuset.cpus cpuset.mems; do
		cat $cgroups/cpuset/$file >"$cgroups/cpuset/$name/$file"
	done
	echo $((1024 * $(nproc))) >"$cgroups/cpu/$name/cpu.shares"
}

# Only the box's own control groups are visible, and cpuacct counts all of its processes.
isolate_cgroups() {
	mkdir "$BOX/cgroups"
	mount -t tmpfs cgroups "$BOX/cgroups"
	for hierarchy in $cgroups/*; do
		mkdir "$BOX/cgroups/${hierarchy##*/}"
		mount --bind "$hierarchy/${BOX##*/}" "$BOX/cgroups/${hierarchy##*/}"
	done
	umount -l /sys
	mount -t sysfs -o ro sysfs /sys
	mount --move "$BOX/cgroups" $cgroups
	echo $$ >$cgroups/cpuacct/cgroup.procs
}

# The kubelet gets copies of the settings that it writes. All others are read-only, except those of the box's network.
isolate_settings() {
	mount --bind /proc/sys /proc/sys
	mount --bind /proc/sys/net /proc/sys/net
	mount -o remount,bind,ro /proc/sys
	mkdir "$BOX/sysctl"
	for setting in $kubelet_settings; do
		cat "/proc/sys/$setting" >"$BOX/sysctl/${setting##*/}"
		mount --bind "$BOX/sysctl/${setting##*/}" "/proc/sys/$setting"
	done
}

isolate_files() {
	mkdir "$BOX/lib" "$BOX/log"
	echo '# The box has no name server.' >"$BOX/resolv.conf"
	mount -t tmpfs run /run
	mount --bind "$BOX/lib" /var/lib
	mount --bind "$BOX/log" /var/log
	mount --bind /dev/null /dev/kmsg
	mount --bind "$BOX/resolv.conf" /etc/resolv.conf
	# Mounts are shared only among the box's processes, because unshare has cut the propagation to the host.
	mount --make-rshared /
}

# Both ends of the link are in the box. The name and the address are also constants in box.go.
create_network() {
	hostname n1
	ip link add lan type veth peer name lan2
	ip address add 10.72.0.1/24 dev lan
	for link in lo lan lan2; do
		ip link set $link up
	done
	ip route add default dev lan
}

if [ -z "${BOX:-}" ]; then
	[ "$(id -u)" = 0 ] || fail "only root can create the box"
	[ -d $cgroups/cpuacct ] && [ ! -L $cgroups/cpuacct ] || fail "this machine lacks cgroup v1 with separate hierarchies"
	BOX=$(mktemp -d -t box-XXXXXX)
	export BOX
	chmod 755 "$BOX"
	settings_before=$(host_settings)
	trap clean_up EXIT
	create_cgroups
	unshare --net --mount --propagation private --pid --uts --ipc --fork --kill-child --mount-proc bash "$0" "$@" <&0 &
	wait $!
	exit
fi

[ $$ = 1 ] || fail "this is already inside a box"
# The box's private copies of the mounts of other containers would keep those alive.
findmnt -rno TARGET -t nsfs,overlay | grep -vx / | xargs -r umount -ln 2>/dev/null || true
isolate_cgroups
isolate_settings
isolate_files
create_network
HOME=$BOX TMPDIR=$BOX "$@"
# The shell stays the first process, so that it reaps orphans.
exit
