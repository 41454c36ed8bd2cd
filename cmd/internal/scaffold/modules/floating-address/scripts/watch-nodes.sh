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
		--write-out '%{url.host} %{http_code} %{exitcode}\n' "${requests[@]}" | sort
}

# A busy node misses a time limit now and then, so only the third timeout in a row counts. Other failures count at once.
update_health() {
	local node status code lines=() timed_out=28
	while read -r node status code; do
		timeouts[$node]=$((code == timed_out ? ${timeouts[$node]-0} + 1 : 0))
		if ((code != timed_out || ${timeouts[$node]} >= 3)); then
			health[$node]=$status
		fi
		lines+=("$node ${health[$node]-000}")
	done < <(check_nodes)
	((${#lines[@]} > 0)) || fail "curl has printed no result."
	publish /run/pod/nodes "$(printf '%s\n' "${lines[@]}")"
}

declare -A timeouts
while true; do
	sleep 1 &
	tick=$!
	find_nodes
	((${#nodes[@]} == 0)) || update_health
	wait "$tick"
done
