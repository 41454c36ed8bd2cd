#!/bin/sh
# Usage: postgres-image.sh DIRECTORY
# Creates the root directory of a Debian system with PostgreSQL, like the official image. Its apt has a local repository
# with the packages that the PostgreSQL module installs. The caller provides a mount namespace.
set -eu
dir=$1
[ ! -d "$dir" ] || exit 0
mirror=$(apt-get indextargets --format '$(REPO_URI)' 'Created-By: Packages' 'Label: Debian' | head -n 1)
rm -rf "$dir.new"
mmdebstrap --quiet --variant=apt --format=directory --dpkgopt=force-unsafe-io --include=postgresql-17 \
	--dpkgopt='path-exclude=/usr/share/locale/*' --dpkgopt='path-exclude=/usr/share/doc/*' --dpkgopt='path-exclude=*/bitcode/*' \
	--dpkgopt='path-exclude=*libLLVM*' --dpkgopt='path-exclude=*llvmjit*' --dpkgopt='path-exclude=*libz3*' \
	--customize-hook='rm -f "$1"/var/cache/apt/archives/*.deb' \
	--customize-hook='APT_CONFIG=$MMDEBSTRAP_APT_CONFIG apt-get -qq --download-only install patroni python3-etcd etcd-server pgbackrest ca-certificates postgresql-17-pgvector' \
	--customize-hook='mv "$1"/var/cache/apt/archives/*.deb "$1/srv"' \
	trixie "$dir.new" ${mirror:+"$mirror"}

cd "$dir.new/srv"
for file in *.deb; do
	sum=$(sha256sum <"$file" | cut -d ' ' -f 1)
	dpkg-deb --field "$file"
	printf 'Filename: %s.deb\nSHA256: %s\nSize: %s\n\n' "$sum" "$sum" "$(stat --format %s "$file")"
	mv "$file" "$sum.deb"
done >Packages
printf 'Codename: trixie\nDate: %s\nSHA256:\n %s %s Packages\n' "$(date -Ru)" "$(sha256sum <Packages | cut -d ' ' -f 1)" "$(stat --format %s Packages)" >Release
cd ..
echo 'deb [trusted=yes] file:/srv ./' >etc/apt/sources.list
for program in usr/lib/postgresql/17/bin/*; do ln -s "/$program" usr/local/bin/; done
rm -rf dev/* var/lib/postgresql etc/postgresql/17
mv "$dir.new" "$dir"
