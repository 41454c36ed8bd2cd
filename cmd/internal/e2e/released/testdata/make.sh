#!/bin/bash
# make.sh BERTH WEB ARCHIVE: as root, runs a cluster of the released binary BERTH with the
# demo's program WEB and writes what the cluster stored, and what it answered, to ARCHIVE.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd) berth=$(realpath "$1") web=$(realpath "$2") archive=$(realpath "$3")
. "$here/cluster.sh"

up --masters 1
for release in 1 2; do
  "$berth" image pack "$web" --tag "shop/web:$release" --out "$tmp/$release.tar"
  "$berth" image import "$tmp/$release.tar"
done

# Histories: two releases, one that fails and is put back, one by hand.
world=("$berth" -C "$tmp/world") canary=("$berth" -C "$tmp/canary")
"${world[@]}" apply --auto-approve
"${world[@]}" apply --auto-approve --var release=2
"${world[@]}" apply --auto-approve --var release=missing && exit 1
"$berth" rollout restart deployment/web -n shop
"$berth" rollout status deployment/web -n shop
"${canary[@]}" apply --auto-approve

# What came with format 2: its kinds, lock files, and a volume with files, a snapshot and an archive.
mkdir -p "$out"
store=("$berth" -C "$tmp/store") kinds=()
if ((format >= 2)); then
  kinds=(certificates daemon_sets grants jobs resources resource_types schedulings stateful_sets uptimes volumes volume_classes)
  commit "$tmp/modules"
  git -C "$tmp/modules" tag v1
  mkdir "$tmp/kept"
  "${store[@]}" init
  "${store[@]}" apply --auto-approve
  "$berth" -C "$tmp/tenant" init
  "$berth" -C "$tmp/tenant" apply --auto-approve
  mkdir -p "$tmp/files/rows" && echo monday >"$tmp/files/rows/day" && ln -s rows/day "$tmp/files/latest"
  "$berth" cp -n shop "$tmp/files/." db-0:/data
  "$berth" volume snapshot -n shop db-0-data --name monday --auto-approve
  echo tuesday >"$tmp/files/rows/day" && "$berth" cp -n shop "$tmp/files/rows/day" db-0:/data/rows/day
  "$berth" volume snapshot -n shop db-0-data --to "$out/volume.tar" --auto-approve
  echo wednesday >"$tmp/files/rows/day" && "$berth" cp -n shop "$tmp/files/rows/day" db-0:/data/rows/day
  cp -r "$tmp"/{world,store,tenant} "$out"
fi

# What came with format 3: its kinds, ciphertexts, a public key, an image file and the store of a backup.
if ((format >= 3)); then
  kinds+=(backups operation_plans)
  apply_fleet
  "$berth" wait -n shop stateful_set/db
  "$berth" plan restart deployment/app -n shop --out "$tmp/restart.plan" && "$berth" apply "$tmp/restart.plan"
  secrets second >"$out/second.hclvars"
  secrets third >"$out/third.hclvars"
  "$berth" secret public-key >"$out/cluster.pub"
  "$berth" image digests app --out "$out/images.json"
  cp -r "$tmp"/{fleet,backups} "$out"
fi

# What came with format 4: its kinds, an environment with a release file, and an image of one namespace.
if ((format >= 4)); then
  kinds+=(acme_certificates image_pulls image_records)
  apply_edge
  "$berth" image pack "$web" --tag shop/own:1 --out "$tmp/own.tar"
  "$berth" image import -n shop "$tmp/own.tar"
  cp -r "$tmp/edge" "$out"
fi

# What came with format 5: its kinds. The master also has statistics.
if ((format >= 5)); then
  kinds+=(host_records notifications)
  "$berth" -C "$tmp/alarm" apply --auto-approve
fi

# What came with format 6: its fields, and the statistics of paths.
if ((format >= 6)); then
  apply_front
  cp -r "$tmp/front" "$out"
fi

# A restored snapshot leaves one on the disk of the master, and the log goes on after it.
"$berth" snapshot save "$tmp/early.snapshot"
"$berth" snapshot restore "$tmp/early.snapshot" --auto-approve
"${canary[@]}" apply --auto-approve --detach --var release=2
until_says 'waits for you' "$berth" rollout status -n shop canary --no-wait
if ((format >= 4)); then start_pull; fi

# A client's folder: certificates, tokens and a configuration that names them.
mkdir -p "$client"
cp "$dev"/m1/admin/{ca.crt,tls.pem} "$client/"
token=$("$berth" token create --role admin --ttl 8784h --comment robot)
"$berth" token create --role node --ttl 168h --uses 3 --label zone=c --comment nodes >"$client/node.token"
jq -n --arg token "$token" '{current: "prod", clusters: {
  prod: {addresses: ["10.237.0.11:7400"], ca: "ca.crt", cert: "tls.pem", key: "tls.pem"},
  robot: {addresses: ["10.237.0.11:7400"], token: $token}}}' >"$client/config"

# Plans: one that can be applied, one that changes nothing, one whose object has changed since.
"${world[@]}" plan --var release=2 --var replicas=4 --out "$out/stale.plan" >/dev/null
"${world[@]}" apply --auto-approve --var release=2 --var replicas=3
"${world[@]}" plan --var release=2 --var replicas=3 --out "$out/nothing.plan" >/dev/null
"${world[@]}" plan --var release=2 --var replicas=2 --var password=changed --out "$out/ready.plan" >/dev/null
if ((format >= 2)); then
  "${store[@]}" plan --var size=32Mi --var text=sale --out "$out/store.plan" >/dev/null
fi
if ((format >= 3)); then
  "$berth" plan --all "$tmp/fleet" --var-file "$out/second.hclvars" --var edition=second --images "$out/images.json" --out "$out/fleet.plan" >/dev/null
fi
sleep 3

# From here on nothing changes: the agents are gone, and not yet missed.
for node in n1 n2; do kill -9 "$(pid $node)"; done
sleep 2
"$berth" snapshot save "$out/snapshot"
for kind in namespaces nodes networks config_maps secrets pods replica_sets deployments services ingresses network_policies \
  policies freezes identity_providers templates contents endpoints policy_rules stacks revisions events tokens "${kinds[@]}"; do
  "$berth" get "$kind" -A --json | jq -c --arg kind "$kind" '{($kind): .items}'
done | jq -s add >"$out/objects.json"
cd "$tmp/world" && while read -r command; do
  # shellcheck disable=SC2086
  "$berth" $command --json | jq -c --arg command "$command" '{($command): .}'
done <"$here/commands.txt" | jq -s add >"$out/answers.json"
kill "$(pid m1)"
while kill -0 "$(pid m1)" 2>/dev/null; do sleep 0.1; done

cp -r "$dev/m1" "$out/master"
mkdir "$out/node"
(cd "$dev/n1" && find . -maxdepth 1 -mindepth 1 ! -name containers ! -name run -exec cp -r {} "$out/node/" \;)
pack "$archive"
