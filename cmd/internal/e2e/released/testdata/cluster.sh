# What make.sh and record.sh share. They set $here and $berth first.
# shellcheck shell=bash
tmp=/tmp/berth-released # revisions and plans name the directory
mkdir "$tmp" && cp -r "$here"/{world,canary,store,tenant,modules,fleet,disk,edge,pull,crowd,alarm,front} "$tmp"
format=$("$berth" version --json | jq -r '.format // 1')
if ((format >= 2)); then # an apply now waits for the end of a pod that is restarted only on failure
  sed -i 's/"on_failure"/"always"/' "$tmp/world/main.hcl"
fi
if ((format >= 4)); then # the nodes store and report their WireGuard keys
  sed -i 's/mode = "auto"/mode = "wireguard"/' "$tmp/world/main.hcl"
  export SSL_CERT_FILE=$tmp/pebble.crt
  openssl req -x509 -newkey rsa:2048 -noenc -subj /CN=pebble -addext subjectAltName=IP:10.237.0.1 -keyout "$tmp/pebble.key" -out "$SSL_CERT_FILE" 2>/dev/null
fi
if ((format >= 6)); then # fields of objects that exist only once
  sed -i 's/{ mode = "wireguard" }/{\n  mode          = "wireguard"\n  proxy_headers = "client"\n}/' "$tmp/world/main.hcl"
  sed -i 's|  volumes  = .*|&\n  except   = ["shop/ledger"]|' "$tmp/fleet/vault/main.hcl"
fi
out=$tmp/out dev=$tmp/dev client=$tmp/out/client
export BERTH_CONFIG=$tmp/config BERTH_PIN_IMAGES=cluster NO_COLOR=1
trap 'jobs -pr | xargs -r kill; "$berth" dev --dir "$dev" down >/dev/null; rm -rf "$tmp"' EXIT
pid() { "$berth" dev --dir "$dev" status --json | jq -r ".hosts[] | select(.name == \"$1\").process.pid"; }
until_says() { for _ in $(seq 150); do "${@:2}" 2>&1 | grep -q "$1" && return; sleep 0.2; done; echo "never said: $1"; "${@:2}"; exit 1; }

# api HOST PATH [ARGUMENT...] sends a request with curl.
api() {
  curl -sS --fail --noproxy '*' --cacert "$dev/m1/admin/ca.crt" --cert "$dev/m1/admin/tls.pem" -H "Berth-Format: $format" "https://10.237.0.$1:7400$2" "${@:3}"
}

up() {
  "$berth" dev --dir "$dev" --name rel up "$@" --nodes 2 --subnet 10.237.0.0/24 --pods 10.238.0.0/16 --services 10.239.0.0/16 --resolv-conf /dev/null --node-timeout 5m
}

# secrets TOKEN prints the variables of the stacks in fleet, as ciphertexts.
secrets() {
  echo "passphrase = \"$(printf %s 'the passphrase of the store' | "$berth" secret encrypt --namespace shop --secret backup)\""
  echo "token      = \"$(printf %s "$1" | "$berth" secret encrypt --namespace shop --secret api)\""
}

# apply_fleet applies these stacks together, and runs their backup.
apply_fleet() {
  mkdir "$tmp/backups"
  secrets first >"$out/first.hclvars"
  "$berth" apply --all "$tmp/fleet" --var-file "$out/first.hclvars" --auto-approve
  "$berth" backup run -n shop all
}

# commit DIR makes a repository of a directory.
commit() {
  git -C "$1" init -q --template=
  git -C "$1" add .
  git -C "$1" -c user.name=example -c user.email=example@example.com commit -qm notice
}

# apply_edge releases an environment, and waits for its certificate. Pebble accepts challenges without a request.
apply_edge() {
  go -C "$here" build -o "$tmp/pebble" github.com/letsencrypt/pebble/v2/cmd/pebble
  jq -n --arg at "$tmp/pebble" '{pebble: {listenAddress: "10.237.0.1:14000", certificate: "\($at).crt", privateKey: "\($at).key"}}' >"$tmp/pebble.json"
  PEBBLE_VA_ALWAYS_VALID=1 PEBBLE_VA_NOSLEEP=1 PEBBLE_WFE_NONCEREJECT=0 "$tmp/pebble" -config "$tmp/pebble.json" -dnsserver 127.0.0.1:1 >"$tmp/pebble.log" 2>&1 &
  until_says newOrder curl -sS --noproxy '*' --cacert "$SSL_CERT_FILE" https://10.237.0.1:14000/dir
  commit "$tmp/edge"
  "$berth" -C "$tmp/edge" apply --all --environment edge --release-into "$out/release.json" --auto-approve
  until_says serial "$berth" get ingress/site -n shop --json
}

# apply_front releases a site twice from a repository, and sends it requests that succeed and fail.
apply_front() {
  cp "$tmp/pebble.crt" "$tmp/front/origin.crt" && cp "$tmp/pebble.key" "$tmp/front/origin.key"
  commit "$tmp/front"
  "$berth" -C "$tmp/front" apply --auto-approve
  "$berth" -C "$tmp/front" apply --auto-approve --var release=2
  for path in / /stock /missing; do curl -sS --noproxy '*' -H 'Host: front.test' "http://10.237.0.101$path"; done
  until_says /stock api 11 /v1/namespaces/shop/ingresses/front/paths
}

# start_pull leaves a rollout that waits for its image.
start_pull() {
  "$berth" -C "$tmp/pull" apply --auto-approve
  "$berth" -C "$tmp/pull" apply --auto-approve --detach --var image=127.0.0.1:1/shop/web:2 --pin-images off
  until_says refused "$berth" get image_pulls -A --json
}

pack() {
  date -u +%FT%TZ >"$out/time"
  tar -C "$out" --owner 0 --group 0 --numeric-owner --sort name -cf - . | gzip -9n >"$1"
}
