# shellcheck shell=sh disable=SC2154
# Usage: upload.sh VERSION PACKAGER SHA256 <PROGRAM.gz
# Stores a program for activate.sh. It gets its final name only after it has been verified.

version=$1 packager=$2 checksum=$3
find_program
find_upload "$version" "$packager"
partial=$upload.partial
unpacked=${berth%/*}/.berth-upload-unpacked

rm -f "${berth%/*}"/.berth-upload-* "$state"/upload-*
trap 'rm -f "$partial" "$unpacked"' EXIT
mkdir -p "${upload%/*}"
gzip -d >"$partial" || fail "the upload is incomplete, or ${upload%/*} has no room for it; the installed program is unchanged"
[ "$(sha256sum <"$partial")" = "$checksum  -" ] || fail "the upload is incomplete or damaged; the installed program is unchanged"

case $packager in
deb)
	dpkg-deb --fsys-tarfile "$partial" | tar -xO ./usr/bin/berth >"$unpacked"
	chmod 755 "$unpacked"
	require_version "$unpacked" "$version"
	;;
rpm)
	rpm --upgrade --test --oldpackage --replacepkgs --nodeps "$partial"
	;;
*)
	chmod 755 "$partial"
	require_version "$partial" "$version"
	;;
esac
sync "$partial"
mv "$partial" "$upload"
