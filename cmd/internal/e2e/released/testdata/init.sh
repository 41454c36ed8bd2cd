#!/bin/bash
# init.sh BERTH ARCHIVE: writes the projects that berth init of the released binary BERTH creates to ARCHIVE, each with
# its plan for an empty cluster.
set -euo pipefail
berth=$(realpath "$1") archive=$(realpath "$2") tmp=$(mktemp -d)
unset "${!BERTH_@}"
export BERTH_CONFIG=$tmp/config BERTH_SSH_CONFIG=/dev/null BERTH_PIN_IMAGES=off
trap '"$berth" dev down --simulate >/dev/null; rm -rf "$tmp"' EXIT
mkdir -p "$tmp"/out/{single,replicated} && cd "$tmp/out"
printf 'FROM scratch\nEXPOSE 8080\n' | tee single/Dockerfile >replicated/Dockerfile

# No SSH server listens on that port, but the files are written first.
"$berth" -C single init --host shop.test --with postgresql,redis --machine n1=ops@127.0.0.1:1 && exit 1
"$berth" -C replicated init --host shop.test --with postgresql-replicated,floating-address

# From format 6 on, lock files pin the modules. Together, the projects must pin every module of the release.
if (($("$berth" version --json | jq -r .format) >= 6)); then
  backup=backup=https://127.0.0.1:1/backups
  mkdir django copied && cp single/Dockerfile django && cp single/Dockerfile copied && touch django/manage.py
  "$berth" -C single init # The failed login has ended the first run before it wrote the lock file.
  "$berth" -C replicated init --with "$backup"
  "$berth" -C django init --host shop.test --volume /data --secret API_KEY --with "mariadb,notification,$backup"
  "$berth" -C copied init --host shop.test --with "postgresql,redis,$backup" --copy-modules
fi

"$berth" dev up --simulate --masters 1 --nodes 3
for project in *; do
  sed -n 's/^variable "\(.*\(password\|passphrase\|key\|key_id\)\)".*/\1 = "only-for-this-test"/p' "$project"/*.hcl >"$project.hclvars"
  sed -n 's|^variable "\(.*url\)".*|\1 = "https://127.0.0.1:1/hook"|p' "$project"/*.hcl >>"$project.hclvars"
  sed -n 's/^variable "\(.*address\)".*/\1 = "192.0.2.10"/p' "$project"/*.hcl >>"$project.hclvars"
  "$berth" -C "$project" plan --var-file "$PWD/$project.hclvars" --json >"$tmp/plan.json"
  jq '[.resource_changes[] | {(.address): .change.after}] | add' "$tmp/plan.json" >"$project.json"
  rm -rf "$project/.berth/modules" # as in a new clone
done
tar --owner 0 --group 0 --numeric-owner --sort name -cf - . | gzip -9n >"$archive"
