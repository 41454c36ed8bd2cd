#!/bin/bash
# record.sh COMMIT: as root, runs a cluster of a release whose servers record their traffic. It writes the HTTP
# exchanges and the last master's data to COMMIT.wire.tgz, and the other protocols beside the packages that speak them.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd) commit=$1
root=$(git -C "$here" rev-parse --show-toplevel)
source=$root/.cache/wiretap/$commit
berth=$source/bin/berth

if [ ! -x "$berth" ]; then (
  rm -rf "$source" && mkdir -p "$source" && git -C "$root" archive "$commit" | tar -x -C "$source"
  cd "$source" && cp -r "$here/wiretap" .
  tap() { # FILE PATTERN REPLACEMENT, if the release has that place
    ! grep -qsE "$2" "$1" || sed -i -E "s/$2/$3/; s|^import \($|&\"github.com/berthdev/berth/wiretap\"|" "$1"
  }
  tap cluster/api/server.go 'Handler: +s,' 'Handler: wiretap.Handler("master", s),'
  tap cluster/api/internal/serve/guests.go 'Handler: +h,' 'Handler: wiretap.Handler("master", h),'
  tap node/agent/server.go 'Handler: a.Handler\(\),' 'Handler: wiretap.Handler("node", a.Handler()),'
  tap cluster/consensus/calls.go 's.serveCalls\(conn\)' 's.serveCalls(wiretap.Conn("calls", conn))'
  CGO_ENABLED=0 go build -trimpath -buildvcs=false -o bin/ ./cmd/berth ./examples/shop/web
) fi

. "$here/cluster.sh"
export WIRETAP=$out/wire
mkdir -p "$WIRETAP"
up --masters 3
"$berth" image pack "$source/bin/web" --tag shop/web:1 --out "$tmp/1.tar"
"$berth" image import "$tmp/1.tar"

cd "$tmp/world"
"$berth" apply --auto-approve
"$berth" plan --var replicas=3 --var password=changed --out "$out/ready.plan"
"$berth" apply --var replicas=3 --var password=changed "$out/ready.plan"
"$berth" rollback 1 --auto-approve
"$berth" rollout restart deployment/web -n shop
"$berth" rollout status deployment/web -n shop
"$berth" -C "$tmp/canary" apply --auto-approve
# shellcheck disable=SC2086
while read -r command; do "$berth" $command >/dev/null; done <"$here/commands.txt"
"$berth" -C "$tmp/canary" destroy --auto-approve
"$berth" plan drain n2 || [ $? = 6 ]
"$berth" get pod/none -n shop && exit 1
"$berth" logs -n shop alone
"$berth" image list
"$berth" snapshot save "$tmp/snapshot"
"$berth" token revoke "$("$berth" token create --role planner)"
for host in 11 12 13; do # two of them forward the write to the leader
  api $host "/v1/namespaces/shop/config_maps/through-$host" -X PUT --json '{"spec": {"data": {"through": "'$host'"}}}'
done
"$berth" node cordon n2
"$berth" node uncordon n2

if ((format >= 2)); then
  "$berth" -C "$tmp/disk" apply --auto-approve
  "$berth" cp -n shop "$tmp/disk/main.hcl" disk-0:/data/file
  "$berth" cp -n shop disk-0:/data/file "$tmp/file"
  echo input | "$berth" exec -i -n shop disk-0 -- /web check /missing && exit 1
  "$berth" volume snapshot -n shop disk-0-data --name monday --auto-approve
  "$berth" volume snapshot -n shop disk-0-data --to "$tmp/volume.tar" --auto-approve
  "$berth" top pods -A
  "$berth" auth whoami
  "$berth" audit
fi
if ((format >= 3)); then
  "$berth" volume move -n shop disk-0-data --auto-approve
  apply_fleet
  "$berth" keyring rotate
  "$berth" backup list -n shop
fi
if ((format >= 4)); then
  apply_edge
  curl -sS --noproxy '*' -H 'Host: site.test' http://10.237.0.101/.well-known/acme-challenge/unknown # the node asks a master
  "$berth" -C "$tmp/crowd" apply --auto-approve
  "$berth" -C "$tmp/crowd" apply --auto-approve --var replicas=4
  "$berth" -C "$tmp/crowd" destroy --auto-approve
  "$berth" image pack "$tmp/disk/main.hcl" --tag shop/small:1 --out "$tmp/small.tar" # small enough to keep its upload
  "$berth" image import -n shop "$tmp/small.tar"
  "$berth" image remove -n shop shop/small:1
  "$berth" backup restore -n shop disk-0-data --auto-approve
  "$berth" keyring rotate --public-key --keep-old-keys
  "$berth" secret reencrypt "$out/first.hclvars"
  api 11 /v1/nodes/n2/outages
  start_pull
fi
if ((format >= 5)); then
  "$berth" -C "$tmp/alarm" apply --auto-approve
  api 11 /v1/namespaces/shop/notifications/chat/test -X POST || true # the webhook refuses the connection
  curl -sS --noproxy '*' -H 'Host: notice.test' http://10.237.0.101/
  "$berth" logs -n shop ingress/notice
  "$berth" logs -n shop deployment/web --replaced
  "$berth" run -n shop deployment/site -- /web check /web </dev/null
  "$berth" cert renew -n shop ingress/site
  "$berth" plan node-loss n2 || [ $? = 6 ]
  api 11 '/v1/namespaces/shop/statistics?kind=ingress&name=notice'
fi
if ((format >= 6)); then
  apply_front
  api 11 /v1/namespaces/shop/ingresses/front/resolve -X POST
  "$berth" run -n shop --with-entrypoint deployment/front -- check /web </dev/null
  "$berth" plan node-loss n2 --namespace shop || [ $? = 6 ]
  "$berth" top nodes
fi

# The tests start m1 alone on the final state, on which the last plan was made.
"$berth" master remove m3
"$berth" master remove m2
"$berth" plan --var replicas=4
for node in n1 n2; do kill -9 "$(pid $node)"; done
for master in m3 m2 m1; do "$berth" dev --dir "$dev" stop $master; done
mkdir "$out/master" && cp -r "$dev"/m1/{keys,pki,raft} "$out/master" && cp -r "$tmp/world" "$out"

cd "$WIRETAP"
find . -name '*.in' -size +1M -delete # the image
# keep NAME PREFIX copies both directions of a connection.
keep() { mkdir -p "$(dirname "$root/$2")" && for side in in out; do cp "${1%.*}.$side" "$root/$2-$commit.$side"; done; }
if ((format >= 2)); then
  for side in in out; do sort -u ./*-calls.$side >"$tmp/calls.$side"; done
  keep "$tmp/calls.in" cluster/consensus/testdata/calls
fi
if ((format >= 3)); then
  keep "$(grep -l '"URI":"/v1/relay"' ./*.json | sed -n 1p)" cluster/api/internal/relay/testdata/relay
  keep "$(grep -l '"URI":"/v1/moves/.*"Status":101' ./*.json | sed -n 1p)" node/storage/testdata/move
fi
rm -f ./*-calls.*
pack "$here/$commit.wire.tgz"
