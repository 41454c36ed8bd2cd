#!/usr/bin/env bash
# The demo where no containers can run: the same shop on real masters and simulated nodes, with a rolling
# update, a release that fails, and the loss of a node.
# Usage: demo-simulated.sh PATH-TO-BERTH. It leaves the cluster running; `berth dev down --simulate` ends it.
set -euo pipefail
# shellcheck source=examples/shop/steps.sh
. "$(dirname "$0")/steps.sh"

step "Three real masters and three simulated nodes: no container runs"
run dev up --simulate --masters 3 --nodes 3 --node-timeout 15s
export BERTH_DEV_DIR=${BERTH_DEV_DIR:-$(dirname "${BERTH_CONFIG:-$HOME/.berth/config}")/dev}
export BERTH_CONFIG=$BERTH_DEV_DIR/config # and no other cluster that may be the current one
run node list

step "Version 1: the plan, and then exactly that"
run -C "$here" plan --out "$work/v1.plan"
run apply "$work/v1.plan"
run get pods --namespace shop

step "Version 2: a migration, and then a rolling update"
run -C "$here" plan --var release=2 --out "$work/v2.plan"
run apply "$work/v2.plan"

step "A broken version: its migration fails, and the apply reverts it (exit code 4)"
breaks broken
run -C "$here" plan --var release=2 --detailed-exitcode
run -C "$here" history

node=$("$berth" get pods --namespace shop --labels tier=front --jq '.items[0].spec.node' | tr -d '"')
step "What the loss of $node would do, and then the loss itself"
run plan node-loss "$node" || [ $? = 6 ] # 6: a pod can run nowhere else
run dev stop "$node" --simulate --kill
for _ in $(seq 120); do "$berth" get "node/$node" | grep -qw lost && break || sleep 1; done
for _ in $(seq 60); do "$berth" get deployment/web --namespace shop | grep -qw 4/4 && break || sleep 1; done
run get pods --namespace shop
run dev start "$node" --simulate
run wait "node/$node"

cat <<EOF

${b}The simulated cluster is yours now.${n} No container runs in it. Try, for example:

  alias berth=$berth; export BERTH_CLUSTER=simulated
  berth ui                                     the web UI
  berth -C $here plan --var release=2 --var replicas=30
  berth node drain n1 --allow-outage           move its pods away; the only database cannot move
  berth dev stop m1 --simulate                 stop a master: the others go on
  berth -C $here rollback 1
  berth dev down --simulate                    and nothing is left
EOF
