#!/bin/sh
# Unpacks Debian packages with the libraries that they need into a new directory. Nothing
# is installed on this machine. Usage: unpack.sh CACHE DIRECTORY PACKAGE...
# DEBIAN_SUITE selects another release than this machine's.
set -eu
umask 022
# The packages of different releases do not work together.
# shellcheck source=/dev/null
release=$(. /etc/os-release && echo "$ID${VERSION_ID:-}")
suite=${DEBIAN_SUITE:-}
cache=$1/${suite:-$release} root=$2
shift 2
if ! command -v apt-get >/dev/null; then
	echo "This machine has no apt-get. Build the image on Debian or Ubuntu." >&2
	exit 1
fi
mkdir -p "$cache"
# Tests that run in parallel share the cache.
exec 9>"$cache/lock"
flock 9
# Depending on its release, a package has its files in /bin or in /usr/bin. As on an installed system, both paths work.
for directory in bin sbin lib lib64; do
	mkdir -p "$root/usr/$directory"
	ln -s "usr/$directory" "$root/$directory"
done

# Prints the programs and libraries among the dependencies in this machine's release.
select_from_machine() {
	apt-cache show "$@" >/dev/null 2>&1 || apt-get -qq update >&2
	wanted='lib|zlib|tzdata|postgresql-[0-9]+|postgresql-client-[0-9]+|redis|nginx|busybox|etcd-server|etcd-client|prometheus-node-exporter'
	case $* in *python3*) wanted="$wanted|python3" ;; esac
	apt-cache depends --recurse --no-recommends --no-suggests --no-conflicts --no-breaks --no-replaces --no-enhances "$@" |
		grep '^[a-z]' | sort -u | grep -E "^($wanted)" | grep -vE 'perl|llvm|libz3|debian-installer|newt|slang'
}

# Gives apt its own lists for another release, in which no package is installed.
use_suite() {
	# shellcheck disable=SC2016 # apt expands the field
	mirror=$(apt-get indextargets --no-release-info --format '$(REPO_URI)' 'Created-By: Packages' | grep -m 1 '/debian/$' || true)
	mkdir -p "$cache/apt/lists/partial" "$cache/apt/archives/partial"
	echo "deb [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] ${mirror:-http://deb.debian.org/debian} $suite main" >"$cache/apt/sources.list"
	export APT_CONFIG="$cache/apt/apt.conf"
	cat >"$APT_CONFIG" <<-EOF
		Dir::Etc::SourceList "$cache/apt/sources.list";
		Dir::Etc::SourceParts "-";
		Dir::State "$cache/apt";
		Dir::State::status "/dev/null";
		Dir::Cache "$cache/apt";
		Acquire::Languages "none";
		APT::Sandbox::User "root";
	EOF
	apt-get -qq --error-on=any update
}

# Prints all dependencies in that release, except large ones that only installations and optional features need.
select_from_suite() {
	actions=$(apt-get --simulate --no-install-recommends install "$@")
	{
		echo "$actions" | awk '$1 == "Inst" { print $2 }' | grep -vE 'perl|llvm|libz3|^(locales|libc-l10n|systemd|dpkg|debconf|passwd)$'
		printf '%s\n' "$@" # a package that the caller names is never left out
	} | sort -u
}

if [ -n "$suite" ]; then
	use_suite
	packages=$(select_from_suite "$@")
else
	packages=$(select_from_machine "$@")
fi
cd "$cache"
missing=
for p in $packages; do
	set -- "${p}"_*.deb
	[ -e "$1" ] || missing="$missing $p"
done
download() { apt-get -qq -o APT::Sandbox::User=root download "$@"; } # all at once: each call reads the lists of all packages
# shellcheck disable=SC2086 # names of packages have no blanks
[ -z "$missing" ] || download $missing || { apt-get -qq update && download $missing; } # the lists may be old
for p in $packages; do
	dpkg-deb --fsys-tarfile "${p}"_*.deb | tar -x --keep-directory-symlink -C "$root"
done
# Debian's wrappers for the programs of PostgreSQL need Perl. Without it, the programs themselves go on the PATH.
if [ ! -e "$root/usr/bin/perl" ]; then
	for program in "$root"/usr/lib/postgresql/*/bin/*; do
		[ ! -e "$program" ] || ln -sf "${program#"$root"}" "$root/usr/bin/"
	done
fi
rm -rf "$root"/usr/share/doc "$root"/usr/share/man "$root"/usr/share/locale "$root"/usr/lib/postgresql/*/lib/bitcode
# Without LLVM, this library would make expensive queries fail, such as that of pg_rewind.
rm -f "$root"/usr/lib/postgresql/*/lib/llvmjit.so
# An installation would give this directory to its user. A volume that is mounted there must not belong to root.
rm -rf "$root/var/lib/postgresql"
# Python asks ldconfig, which is a static program, for the paths of libraries.
if [ -e "$root/usr/bin/python3" ]; then
	cp /sbin/ldconfig "$root/usr/sbin/"
	/sbin/ldconfig -r "$root"
fi
