# shellcheck shell=sh
# Usage: packages.sh USES_SYSTEM_CONTAINERD PACKAGE...

keeps_containerd=$1
shift
if have containerd; then
	keeps_containerd=true
fi

if have apt-get; then
	finish_dpkg
	when_unlocked apt-get update --quiet || : # the repository that has failed may not be needed
	[ -z "$(dpkg --audit)" ] || apt_install --fix-broken
	apt_install "$@"
else
	dnf install --quiet --assumeyes --setopt=install_weak_deps=False "$@" >&2 </dev/null
fi

# A node starts its own containerd, so the service of a package that was installed only for Berth would idle.
if [ "$keeps_containerd" = false ] && have containerd; then
	systemctl disable --quiet --now containerd
fi
