#!/bin/bash
# Keeps /run/pod/nodes up to date. The node's own DNS server lists the ingress nodes, also while the masters are down.
set -eu
source /scripts/common.sh

# find_nodes keeps the last list while the DNS server does not answer.
find_nodes() {
	local address type found=()
	while read -r address type _; do
		[[ $type != STREAM ]] || found+=("$address")
	done < <(timeout 1 getent ahostsv4 ingress-nodes.cluster.local.)
	((${#found[@]} == 0)) || nodes=("${found[@]}")
}

check_nodes() {
	local node requests=()
	for node in "${nodes[@]}"; do
		requests+=(--output /dev/null "http://$node:$HTTP_PORT/.well-known/berth/health")
	done
	curl --silent --no-progress-meter --parallel --parallel-immediate --connect-timeout 0.9 --max-time 2 \
		--write-out '%{url.host} %{http_code}\n' "${requests[@]}" | sort
}

while true; do
	sleep 1 &
	tick=$!
	find_nodes
	((${#nodes[@]} == 0)) || publish /run/pod/nodes "$(check_nodes)"
	wait "$tick"
done
