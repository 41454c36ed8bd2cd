#!/bin/sh
# Builds containerd.io.deb from the installed programs. Like Docker's package, it replaces Debian's containerd and runc, and
# has all programs in /usr/bin.
set -eu
mkdir -p package/DEBIAN package/usr/bin
for program in containerd containerd-shim-runc-v2 runc; do
	cp "$(command -v $program)" package/usr/bin
done
cat >package/DEBIAN/control <<END
Package: containerd.io
Version: 1
Architecture: $(dpkg --print-architecture)
Maintainer: none
Provides: containerd, runc
Conflicts: containerd, runc
Replaces: containerd, runc
Description: stand-in for Docker's package
END
dpkg-deb -Znone --build package containerd.io.deb
