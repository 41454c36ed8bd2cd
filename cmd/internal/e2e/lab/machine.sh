#!/bin/bash
# Usage: machine.sh FUNCTION MACHINE [ARGUMENT...]
#
# Manages the mounts and control groups of a machine. A copy of this file is in the directory of each lab, beside the
# link "system" to the shared root directory. The directory machines/MACHINE contains:
#
#   disk/changes  the files that differ from the shared root directory
#   disk/var      /var, which is no overlay, because containerd puts its own overlays there
#   groups        a line for each control group: its directory, and the mount point, type and options of its hierarchy
#   mounted       a link to the directory below disk that has a file system of its own, if there is one
#   pid           the host's ID of process 1
set -eu
lab=$(dirname "$0") name=$2
machine=$lab/machines/$name
path=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin

# format_disk [DIRECTORY] gives the machine a blank system, with a file system of its own for the directory.
format_disk() {
	remove_file_system
	rm -rf "$machine/disk"
	umask 022
	mkdir -p "$machine/disk/changes/etc"
	cp -a "$lab/system/var" "$machine/disk/var"
	echo "$name" >"$machine/disk/changes/etc/hostname"
	printf '127.0.0.1 localhost\n127.0.1.1 %s\n' "$name" >"$machine/disk/changes/etc/hosts"
	[ -z "${1-}" ] || add_file_system "$machine/disk$1"
}

# The file system is mounted on the host, so that it can be thawed whatever has happened to the machine.
add_file_system() {
	mkdir -p "$1"
	mkfs.ext4 -q -m 0 -E lazy_journal_init -d "$1" "$machine/ext4" 8G
	ln -s "$1" "$machine/mounted"
	mount -o loop,nobarrier,noinit_itable "$machine/ext4" "$1"
	rmdir "$1/lost+found"
}

remove_file_system() {
	! mountpoint -q "$machine/mounted/" || umount --lazy "$machine/mounted/"
	rm -f "$machine/mounted" "$machine/ext4"
}

# set_disk freeze|unfreeze fails without a mount, because fsfreeze would then act on the host's file system.
set_disk() { mountpoint "$machine/mounted/" && fsfreeze "--$1" "$machine/mounted/"; }

# thaw ends the faults in which processes cannot be killed.
thaw() {
	set_disk unfreeze &>/dev/null || true
	set_freezer 0 THAWED
}

# set_limit FILE VALUE FILE VALUE writes a setting of a controller, as cgroup v2 and v1 name it.
set_limit() {
	for group in $(groups); do
		[ ! -e "$group/$1" ] || echo "$2" >"$group/$1"
		[ ! -e "$group/$3" ] || echo "$4" >"$group/$3"
	done
}

# copy_disk MACHINE copies the disk to another machine. No process writes meanwhile, as with a snapshot.
copy_disk() {
	trap 'set_freezer 0 THAWED' EXIT
	set_freezer 1 FROZEN
	cp -a --reflink=auto "$machine/disk" "$lab/machines/$1/disk"
}

# set_freezer V2 V1 sets a state in the first hierarchy that has a freezer, and waits for it.
set_freezer() {
	for group in $(groups); do
		if [ -e "$group/cgroup.freeze" ]; then
			echo "$1" >"$group/cgroup.freeze"
			retry grep -qx "frozen $1" "$group/cgroup.events"
			return
		elif [ -e "$group/freezer.state" ]; then
			echo "$2" >"$group/freezer.state"
			retry grep -qx "$2" "$group/freezer.state"
			return
		fi
	done
}

# boot runs as process 1 of new namespaces, and becomes systemd.
boot() {
	read -r pid _ </proc/self/stat # this is still the host's /proc
	echo "$pid" >"$machine/pid"
	join_groups
	exec unshare --cgroup bash "$0" start_systemd "$name"
}

start_systemd() {
	umask 022
	mount --make-rprivate /
	mount_disk
	cd "$machine/root"
	mount_kernel
	mount_devices
	pivot_root . mnt
	cd /
	PATH=$path
	umount --lazy /mnt
	mount --make-rshared /
	# The argument lets the systemd of Debian 13 start on a host with cgroup v1.
	exec env -i container=lab /sbin/init SYSTEMD_CGROUP_ENABLE_LEGACY_FORCE=1
}

# Without "volatile", each power cut would wait until the host has synced its whole file system.
mount_disk() {
	rm -rf "$machine/work"
	mkdir -p "$machine/work" "$machine/root"
	mount -t overlay -o "volatile,index=off,lowerdir=$lab/system,upperdir=$machine/disk/changes,workdir=$machine/work" disk "$machine/root"
	mount --rbind "$machine/disk/var" "$machine/root/var"
}

mount_kernel() {
	mount -t proc proc proc
	mount --bind proc/sys proc/sys
	mount --bind proc/sys/net proc/sys/net
	cat proc/sys/kernel/random/uuid >"$machine/boot_id"
	mount --bind "$machine/boot_id" proc/sys/kernel/random/boot_id
	mount -o remount,bind,ro proc/sys
	mount -t sysfs sysfs sys
	mount -o remount,bind,ro sys
	[ -e /sys/fs/cgroup/cgroup.controllers ] || mount -t tmpfs -o mode=755 tmpfs sys/fs/cgroup
	while read -r _ point type options; do
		mkdir -p ".$point"
		mount -t "$type" -o "$options" cgroup ".$point"
	done <"$machine/groups"
}

mount_devices() {
	mount -t tmpfs -o mode=755 tmpfs dev
	cp -a "$lab"/devices/. dev
	for device in /dev/{null,zero,full,random,urandom,tty,fuse,net/tun,loop-control}; do
		[ ! -e "$device" ] || cp -a --parents "$device" .
	done
	mkdir dev/pts
	mount -t devpts -o newinstance,ptmxmode=0666,mode=620,gid=5 devpts dev/pts
	ln -s pts/ptmx dev/ptmx
}

# run PROGRAM [ARGUMENT...] runs a program as root in its home directory.
run() {
	read -r pid <"$machine/pid"
	join_groups
	exec nsenter --target "$pid" --mount --uts --ipc --net --pid --cgroup --root --wd \
		/usr/bin/env -i --chdir /root PATH=$path HOME=/root USER=root LANG=C.UTF-8 TERM="${TERM:-dumb}" "$@"
}

# stop kills what is left of the machine, and removes its control groups. Its mounts end with its last process.
stop() {
	thaw
	for group in $(groups); do retry remove_group "$group"; done
	rm -f "$machine/groups" "$machine/pid"
}

groups() { [ ! -e "$machine/groups" ] || cut -d ' ' -f 1 "$machine/groups"; }

# With cgroup v2, only leaves can have processes once systemd runs.
join_groups() {
	for group in $(groups); do
		[ ! -d "$group/init.scope" ] || group=$group/init.scope
		echo 0 >"$group/cgroup.procs"
	done
}

remove_group() {
	[ -d "$1" ] || return 0
	for pid in $(find "$1" -name cgroup.procs -exec cat {} +); do kill -KILL "$pid"; done
	find "$1" -depth -type d -delete
}

# retry repeats a command for a minute, and shows only the errors of the last attempt.
retry() {
	for _ in {1..600}; do
		! "$@" 2>/dev/null || return 0
		sleep 0.1
	done
	"$@"
}

"$1" "${@:3}"
