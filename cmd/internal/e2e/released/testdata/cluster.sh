# What make.sh and record.sh share. They set $here and $berth first.
# shellcheck shell=bash
tmp=/tmp/berth-released # revisions and plans name the directory
mkdir "$tmp" && cp -r "$here"/{world,canary,store,tenant,modules,fleet,disk} "$tmp"
format=$("$berth" version --json | jq -r '.format // 1')
if ((format >= 2)); then # an apply now waits for the end of a pod that is restarted only on failure
  sed -i 's/"on_failure"/"always"/' "$tmp/world/main.hcl"
fi
out=$tmp/out dev=$tmp/dev client=$tmp/out/client
export BERTH_CONFIG=$tmp/config BERTH_PIN_IMAGES=cluster NO_COLOR=1
trap '"$berth" dev --dir "$dev" down >/dev/null; rm -rf "$tmp"' EXIT
pid() { "$berth" dev --dir "$dev" status --json | jq -r ".hosts[] | select(.name == \"$1\").process.pid"; }
until_says() { for _ in $(seq 150); do "${@:2}" 2>&1 | grep -q "$1" && return; sleep 0.2; done; echo "never said: $1"; "${@:2}"; exit 1; }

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

pack() {
  date -u +%FT%TZ >"$out/time"
  tar -C "$out" --owner 0 --group 0 --numeric-owner --sort name -cf - . | gzip -9n >"$1"
}
