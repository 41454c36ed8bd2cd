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

"$berth" dev up --simulate --masters 1 --nodes 3
for project in *; do
  sed -n 's/^variable "\(.*\(password\|key\)\)".*/\1 = "only-for-this-test"/p' "$project"/*.hcl >"$project.hclvars"
  sed -n 's/^variable "\(.*address\)".*/\1 = "192.0.2.10"/p' "$project"/*.hcl >>"$project.hclvars"
  "$berth" -C "$project" plan --var-file "$PWD/$project.hclvars" --json >"$tmp/plan.json"
  jq '[.resource_changes[] | {(.address): .change.after}] | add' "$tmp/plan.json" >"$project.json"
done
tar --owner 0 --group 0 --numeric-owner --sort name -cf - . | gzip -9n >"$archive"
