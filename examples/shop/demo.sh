#!/usr/bin/env bash
# The demo: three masters and three nodes on this machine, the shop on them, seen
# through its entrance, a rolling update under load, two broken versions that put
# themselves back (one that does not start, one whose migration fails), and a database
# that keeps its rows when it is rolled and when its node loses power.
# Usage: demo.sh PATH-TO-BERTH. It leaves the cluster running; `berth dev down` ends it.
# DEMO_FLAGS has further flags for `berth dev up`, such as other address ranges.
set -euo pipefail
# shellcheck source=examples/shop/steps.sh
. "$(dirname "$0")/steps.sh"
go=${GO:-go}
curl() { command curl -q --noproxy '*' "$@"; } # a proxy cannot reach the nodes

step "Three masters and three nodes, each a host of its own on this machine"
# shellcheck disable=SC2086 # DEMO_FLAGS has several words.
run dev up --masters 3 --nodes 3 ${DEMO_FLAGS:-}
export BERTH_CONFIG=${BERTH_DEV_DIR:-/var/lib/berth-dev}/config # and no other cluster that may be the current one
if ! "$berth" get jobs --all-namespaces >/dev/null 2>&1; then
  step "This cluster runs an older release: its hosts are upgraded one after another"
  for host in m1 m2 m3 n1 n2 n3; do
    run dev stop "$host"
    run dev start "$host"
  done
fi
run node list

step "Four versions of one small web server, as images: no registry is needed"
for v in 1 2 3 4; do
  flags="-X main.version=$v"
  if [ "$v" = 3 ]; then flags="$flags -X main.broken=yes"; fi
  if [ "$v" = 4 ]; then flags="$flags -X main.broken=migration"; fi
  (cd "$here/../.." && CGO_ENABLED=0 "$go" build -trimpath -ldflags "-s -w $flags" -o "$work/web" ./examples/shop/web)
  run image pack "$work/web" --tag "shop/web:$v" --out "$work/web-$v.tar"
  run image import "$work/web-$v.tar"
done

step "PostgreSQL, as an image of Debian's packages"
archive=$(cd "$here/../.." && "$go" run ./examples/database/image -tag shop/postgres:1 -user 999:999 -signal SIGINT postgresql)
run image import "$archive"

if "$berth" get deployment/stock --namespace shop >/dev/null 2>&1; then
  step "The shop of an earlier demo is here: its pods take what the tags stand for now"
  run rollout restart deployment/stock --namespace shop
  run rollout status deployment/stock --namespace shop
fi

step "Version 1: the plan, and then exactly that"
run -C "$here" plan --out "$work/v1.plan"
run apply "$work/v1.plan"
run get pods --namespace shop
echo
pod=$("$berth" get pods --namespace shop --json | sed -n 's/.*"name": *"\(web-[^"]*\)".*/\1/p' | head -1)
run logs --namespace shop --tail 5 "$pod"

step "The ingress answers on every node, also to this machine's own shell and browser"
run dev open --print ingress/shop --namespace shop
url=$("$berth" dev open --print ingress/shop --namespace shop)
for path in "" stock; do
  printf '%s$ curl %s%s%s\n' "$d" "$url" "$path" "$n"
  curl -sS --max-time 60 "$url$path"
done

# orders prints how many orders there are. It asks again while the database starts.
orders() { curl -sS --fail --max-time 10 --retry 180 --retry-delay 1 --retry-all-errors "${url}orders" 2>/dev/null; }

step "Fifty orders, which the front ends write into the database"
printf '%s$ curl -X POST "%sorders?item=[1-50]"%s\n' "$d" "$url" "$n"
curl -sS --fail --max-time 60 -X POST "${url}orders?item=[1-50]" | tail -n 1
before=$(orders)

step "Version 2: what will happen, and what did, while 500 requests a second come in"
run -C "$here" plan --var release=2 --out "$work/v2.plan"
(cd "$here/../.." && CGO_ENABLED=0 "$go" build -trimpath -o "$work/load" ./examples/shop/web)
"$work/load" load -rate 500 -requests 1000000 "$url" >"$work/load.json" 2>/dev/null &
load=$!
trap 'kill "$load" 2>/dev/null || true; rm -rf "$work"' EXIT
run apply "$work/v2.plan"
kill "$load" && wait "$load" || true
printf 'Requests: '
cat "$work/load.json"
run -C "$here" history

step "Version 3 does not start: the apply reverts it and reports why (exit code 4)"
breaks 3

step "Version 4 has a migration that fails: no front end is touched"
breaks 4
run -C "$here" plan --var release=2 --detailed-exitcode
run get pods --namespace shop

step "The database gets another setting, and a dump: its data is on a volume"
run -C "$here" apply --auto-approve --var release=2 --var db_memory=64MB
run job run backup --namespace shop
run get volumes --namespace shop

node=$("$berth" get pod/db-0 --namespace shop --json | sed -n 's/.*"node": *"\(n[0-9]*\)".*/\1/p' | head -1)
step "Its node, $node, loses power and comes back: every order is there"
run dev stop "$node" --kill
run dev start "$node"
after=$(orders)
printf 'Before: %s\nNow:    %s\n' "$before" "$after"
if [ "$before" != "$after" ]; then
  echo "demo: the database has lost orders" >&2
  exit 1
fi

cat <<EOF

${b}The cluster is yours now.${n} Try, for example:

  alias berth=$berth
  berth get pods --all-namespaces              what runs where
  berth logs -f deployment/web -n shop         all front ends at once
  berth -C $here plan --var release=2 --var replicas=30
  curl $url                       the shop, from any node: berth dev open ingress/shop -n shop
  berth port-forward -n shop service/web 8080:80
  berth logs job/migrate -n shop               what the last migration said
  berth -C $here/../patterns apply           sidecar, proxy, ambassador
  berth dev stop m1                            stop a master: the others go on
  berth dev stop n2 --kill                     pull a node's plug, then: berth get pods -A
  berth rollout history deployment/web -n shop
  berth -C $here rollback 1
  berth dev down                               and nothing is left
EOF
