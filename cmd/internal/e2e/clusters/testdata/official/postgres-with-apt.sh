#!/bin/sh
# Usage: postgres-with-apt.sh CACHE DIRECTORY
# Installs a Debian system with PostgreSQL into an empty directory. Its apt has a local repository with the packages that
# the PostgreSQL module installs.
set -eu
dir=$2
mirror=$(apt-get indextargets --format '$(REPO_URI)' 'Created-By: Packages' 'Label: Debian' | head -n 1)
# The mount namespace keeps an interrupted run from leaving mounts behind.
unshare --mount mmdebstrap --quiet --variant=apt --format=directory --dpkgopt=force-unsafe-io --include=postgresql-17,locales \
	--dpkgopt='path-exclude=/usr/share/locale/*' --dpkgopt='path-exclude=/usr/share/doc/*' --dpkgopt='path-exclude=*/bitcode/*' \
	--dpkgopt='path-exclude=*libLLVM*' --dpkgopt='path-exclude=*llvmjit*' --dpkgopt='path-exclude=*libz3*' \
	--customize-hook='rm -f "$1"/var/cache/apt/archives/*.deb' \
	--customize-hook='APT_CONFIG=$MMDEBSTRAP_APT_CONFIG apt-get -qq --download-only install patroni python3-etcd etcd-server pgbackrest ca-certificates postgresql-17-pgvector' \
	--customize-hook='mv "$1"/var/cache/apt/archives/*.deb "$1/srv"' \
	trixie "$dir" ${mirror:+"$mirror"}

cd "$dir/srv"
for file in *.deb; do
	sum=$(sha256sum <"$file" | cut -d ' ' -f 1)
	dpkg-deb --field "$file"
	printf 'Filename: %s.deb\nSHA256: %s\nSize: %s\n\n' "$sum" "$sum" "$(stat --format %s "$file")"
	mv "$file" "$sum.deb"
done >Packages
printf 'Codename: trixie\nDate: %s\nSHA256:\n %s %s Packages\n' "$(date -Ru)" "$(sha256sum <Packages | cut -d ' ' -f 1)" "$(stat --format %s Packages)" >Release
cd ..
echo 'deb [trusted=yes] file:/srv ./' >etc/apt/sources.list
rm -rf dev/* var/lib/postgresql etc/postgresql/17
