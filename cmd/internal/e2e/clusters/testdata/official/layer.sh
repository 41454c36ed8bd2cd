#!/bin/sh
# Usage: layer.sh UNPACK_SCRIPT OUTPUT PACKAGE...
# Writes a compressed layer with the programs of a slim Debian image and further packages, unless it exists. The
# variables DEBIAN_SUITE, ACCOUNT, LOCALE, DIRECTORIES and FILES have the fields of the type officialImage.
set -eu
umask 022
unpack=$1 output=$2
shift 2
files=$(realpath "${0%/*}")
mkdir -p "${output%/*}"
exec 8>"$output.lock"
flock 8
[ ! -e "$output" ] || exit 0
root=$(mktemp -d)
trap 'rm -rf --one-file-system "$root"' EXIT
chmod 755 "$root"

# These are Debian's essential programs without its package manager. They include neither BusyBox, ps, curl nor wget.
set -- "$@" base-files base-passwd bash coreutils dash debianutils diffutils findutils grep gzip hostname libc-bin mawk perl-base \
	sed sysvinit-utils tar tzdata util-linux
[ "$LOCALE" != en_US.utf8 ] || set -- "$@" locales
sh "$unpack" "${output%/*}" "$root" "$@"

cd "$root"
# Packages that were only unpacked have not run their installation scripts.
if [ ! -e etc/passwd ]; then
	cp usr/share/base-passwd/passwd.master etc/passwd
	cp usr/share/base-passwd/group.master etc/group
	ln -s mawk usr/bin/awk
	ln -s which.debianutils usr/bin/which
	rm -rf var/run
	ln -s /run var/run
	[ ! -d usr/share/ca-certificates ] || cat usr/share/ca-certificates/*/*.crt >etc/ssl/certs/ca-certificates.crt
fi

if [ -n "$ACCOUNT" ]; then
	sed -i "/^${ACCOUNT%%:*}:/d" etc/passwd etc/group
	echo "$ACCOUNT" >>etc/passwd
	echo "$ACCOUNT" | awk -F : '{ print $1 ":x:" $4 ":" }' >>etc/group
fi
echo "$DIRECTORIES" | while read -r directory owner mode; do
	[ -z "$directory" ] || install -d -o "$owner" -g "$owner" -m "$mode" ".$directory"
done
for file in $FILES; do
	install -D "$files/${file##*/}" ".$file"
done
if [ "$LOCALE" = en_US.utf8 ]; then
	chroot . localedef --inputfile en_US --charmap UTF-8 en_US.UTF-8
fi
if [ -e etc/mysql/mariadb.cnf ]; then
	ln -s mariadb.cnf etc/mysql/my.cnf
	sed -i /^bind-address/d etc/mysql/mariadb.conf.d/*.cnf # the official image listens on all addresses
fi

rm -rf usr/share/i18n usr/share/info
tar -c --numeric-owner . | gzip -1 >"$output.new"
mv "$output.new" "$output"
