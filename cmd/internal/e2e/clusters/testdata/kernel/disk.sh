#!/bin/sh
# Usage: disk.sh DIR
#
# Builds a Debian 13 system with Debian's own kernel in DIR, for run.sh. At boot, the system runs the program
# "run" of its second disk, writes the output to its second serial port, and powers off.
set -eu
dir=$1
mkdir -p "$dir"
unit=$(mktemp)
trap 'rm -f "$unit"' EXIT
cat >"$unit" <<'END'
[Unit]
After=multi-user.target
SuccessAction=poweroff-force
FailureAction=poweroff-force

[Service]
Type=oneshot
TimeoutStartSec=infinity
ExecStart=/bin/mount /dev/vdb /mnt
ExecStart=/mnt/run
StandardOutput=file:/dev/ttyS1
StandardError=inherit
END
# The single quotes are intended: mmdebstrap passes the root directory to each hook as $1.
mmdebstrap --quiet --variant=apt --format=directory --dpkgopt=force-unsafe-io \
	--include=linux-image-amd64,systemd-sysv,udev,kmod,dbus,procps,apparmor,busybox-static,curl \
	--include=containerd,runc,iptables,iproute2,e2fsprogs,nfs-kernel-server,restic,rsync,catatonit \
	--essential-hook='mkdir -p "$1/etc/initramfs-tools/conf.d" && printf "MODULES=list\nRESUME=none\nFSTYPE=ext4\n" >"$1/etc/initramfs-tools/conf.d/small"' \
	--essential-hook='mkdir -p "$1/usr/share/initramfs-tools/modules.d" && printf "virtio_pci\nvirtio_blk\next4\n" >"$1/usr/share/initramfs-tools/modules.d/small"' \
	--customize-hook="upload $unit /etc/systemd/system/test.service" \
	--customize-hook=': >"$1/etc/resolv.conf" && echo machine >"$1/etc/hostname" && echo "127.0.0.1 localhost machine" >"$1/etc/hosts"' \
	trixie "$dir/root"
cp "$dir"/root/boot/vmlinuz-* "$dir/kernel"
cp "$dir"/root/boot/initrd.img-* "$dir/initrd"
mkfs.ext4 -q -F -d "$dir/root" "$dir/disk.new" 6G >/dev/null
rm -rf --one-file-system "$dir/root"
mv "$dir/disk.new" "$dir/disk"
