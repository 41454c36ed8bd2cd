# shellcheck shell=bash
# The processes of a pod share these files in /run/pod:
#
#   nodes       a line for each ingress node: its address, and the status of its health check (000 without an answer)
#   elected     the last time at which keepalived was the VRRP master
#   ready       exists while keepalived runs, or is prepared to replace that of an older pod
#   hook-works  exists unless the hook keeps failing

nodes=()
declare -A health withdrawn_at

log() { echo "$*" >&2; }

fail() {
	log "$*"
	exit 1
}

# publish FILE TEXT replaces a file atomically.
publish() {
	echo "$2" >"$1.new"
	mv "$1.new" "$1"
}

# read_nodes sets nodes and health.
read_nodes() {
	local node status
	nodes=()
	health=()
	[[ -e /run/pod/nodes ]] || return 0
	while read -r node status; do
		nodes+=("$node")
		health[$node]=$status
	done </run/pod/nodes
}

is_ingress_node() { [[ " ${nodes[*]} " == *" $1 "* ]]; }

is_healthy() { [[ ${health[$1]-} == 200 ]]; }

# A drained node fails its health check with this status, but still serves its clients.
is_withdrawn() { [[ ${health[$1]-} == 503 ]]; }

# note_withdrawals records since when each node has been withdrawn.
note_withdrawals() {
	local node
	for node in "${nodes[@]}"; do
		if is_withdrawn "$node"; then
			withdrawn_at[$node]=${withdrawn_at[$node]-$SECONDS}
		elif is_healthy "$node"; then
			unset "withdrawn_at[$node]"
		fi
	done
}
