#!/usr/bin/env bash
# Installs the program below a prefix, with a copy of its source and history. The program builds itself from that copy for
# servers that need another architecture or version, so the clone can then be changed or deleted.
# The Makefile calls it from the top directory: install.sh PROGRAM PREFIX
set -euo pipefail
program=$1 prefix=${2/#\~/$HOME}
share=$prefix/share/berth
if ! mkdir -p "$prefix/bin" "$share" || [ ! -w "$prefix/bin" ] || [ ! -w "$share" ]; then
  echo "Cannot write to $prefix. Choose another directory with: make install PREFIX=DIR" >&2
  exit 1
fi
version=$("$program" version --jq .berth)

copy=$(mktemp -d "$share/new.XXXXXX")
trap 'rm -rf "$copy"' EXIT
if [ -e .git ]; then
  # Root may install from another user's clone. Git accepts that exception only from a configuration file.
  printf '[safe]\n\tdirectory = *\n' >"$copy/gitconfig"
  GIT_CONFIG_GLOBAL=$copy/gitconfig git clone --quiet --bare --no-hardlinks . "$copy/.git"
  rm "$copy/gitconfig"
fi
tar -cf - --exclude testdata --exclude '*_test.go' go.mod go.sum cluster cmd examples hcl node planner | tar -xof - -C "$copy"
chmod -R u=rwX,go=rX "$copy"

current=$share/source-$version
rm -rf "$current"
mv "$copy" "$current"
install -m 755 "$program" "$prefix/bin/berth"

# The previous program needs its source until it has been replaced.
for source in "$share"/source-*; do
  [ "$source" = "$current" ] || rm -rf "$source"
done

echo "Installed Berth $version as $prefix/bin/berth."
if [ ! "$(command -v berth)" -ef "$prefix/bin/berth" ]; then
  echo "Put it on your PATH: export PATH=\"$prefix/bin:\$PATH\""
fi
