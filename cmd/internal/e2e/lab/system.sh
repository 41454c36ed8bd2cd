#!/bin/sh
# Usage: system.sh SUITE DIR [FURTHER_PACKAGES]
#
# Builds the root directory that all machines start from. It has what Berth's package depends on and recommends, OpenSSH
# and sudo, GlusterFS, BIND, ufw, HAProxy for the balancer, and Buildah and git for workstations. The packages stay in /srv/packages.
# The caller provides a mount namespace, so that an interrupted run leaves no mount behind.
set -eu
suite=$1 dir=$2

# Without a Debian mirror in this machine's sources, mmdebstrap uses its default.
mirror=$(apt-get indextargets --format '$(REPO_URI)' 'Created-By: Packages' 'Label: Debian' | head -n 1)
rm -rf "$dir.new"
mmdebstrap --quiet --variant=apt --format=directory --dpkgopt=force-unsafe-io \
	--include=systemd-sysv,dbus,mount,procps,curl,ca-certificates,haproxy \
	--include=containerd,runc,iptables,iproute2,e2fsprogs,catatonit,restic,rsync \
	--include=openssh-server,sudo,buildah,git,netavark,glusterfs-server,bind9,ufw,nftables,unattended-upgrades,systemd-timesyncd \
	--customize-hook='mkdir "$1/srv/packages" && mv "$1"/var/cache/apt/archives/*.deb "$1/srv/packages"' \
	${3:+"--include=$3"} "$suite" "$dir.new" ${mirror:+"$mirror"}

cd "$dir.new"
: >etc/apt/sources.list
: >etc/resolv.conf
: >etc/machine-id # each machine generates its own at its first boot
rm -f var/lib/dbus/machine-id etc/ssh/ssh_host_*
chroot . systemctl --quiet disable glusterd haproxy named ssh unattended-upgrades
[ ! -e usr/sbin/dockerd ] || chroot . systemctl --quiet disable docker.service docker.socket
# These units need a console or a mirror, or would act on the host's kernel and disks.
chroot . systemctl --quiet mask getty.target console-getty.service timers.target \
	e2scrub_reap.service systemd-binfmt.service systemd-modules-load.service
mv "$dir.new" "$dir"
