#!/bin/sh
# Unpacks Debian packages with their libraries into the root directory of an image, with busybox as its shell.
# Nothing is installed on this machine. Usage: unpack.sh CACHE DIRECTORY PACKAGE...
set -eu
cache=$1 root=$2
shift 2
set -- busybox-static "$@"
mkdir -p "$cache" "$root"
cd "$cache"

# This asks apt what it would install on an empty system, and leaves out what only installers and init scripts need.
resolve() {
	apt-get -s -o Dir::State::status=/dev/null --no-install-recommends install "$@" | awk '$1 == "Inst" { print $2 }' |
		grep -xE "(lib|zlib|erlang|php|tzdata).*|$(echo "$@" | tr ' ' '|')" | grep -vE 'perl|python'
}
# shellcheck disable=SC2086 # Names of packages have no blanks.
download() { packages=$(resolve "$@") && apt-get -qq -o APT::Sandbox::User=root download $packages; }
download "$@" || { apt-get -qq update && download "$@"; }
for p in $packages; do
	dpkg-deb -x "$(printf '%s\n' "$p"_*.deb | sort -V | tail -n 1)" "$root"
done

cd "$root"
rm -rf usr/share/doc usr/share/man usr/share/locale usr/lib/*/gconv
mkdir -p etc run tmp usr/bin
chmod 1777 tmp
for program in $(bin/busybox --list); do
	[ -e "bin/$program" ] || ln -s busybox "bin/$program"
done
printf '%s\n' root:x:0:0::/:/bin/sh www-data:x:33:33::/:/bin/sh app:x:999:999::/:/bin/sh >etc/passwd
printf '%s\n' root:x:0: www-data:x:33: app:x:999: >etc/group
