# shellcheck shell=sh
# Usage: packages.sh PACKAGE...

if have apt-get; then
	finish_dpkg
	when_unlocked apt-get update --quiet || : # the repository that has failed may not be needed
	[ -z "$(dpkg --audit)" ] || apt_install --fix-broken
	apt_install "$@"
else
	# Some optional packages are only in EPEL. The checks after the installation report a required one that is missing.
	dnf install --quiet --assumeyes --setopt=strict=0 --setopt=install_weak_deps=False "$@" >&2 </dev/null
fi
