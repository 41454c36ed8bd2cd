#!/bin/bash
# Calls the hook on every ingress node. All nodes read, which tests their credentials, and only the elected one writes.
# It repeats that, because another node may have moved the address during a partition.
set -u
source /scripts/common.sh
export PUBLIC_ADDRESS=${PUBLIC_ADDRESS:-$NODE_ADDRESS}

readonly patience=60       # seconds for which the elected node leaves the address on another healthy node
readonly grace=5           # seconds for which it leaves the address on a drained node
readonly longest_delay=60  # seconds between two failed attempts
readonly write_penalty=300 # seconds after a failed write in which reads do not prove that the hook works

target=         # the ingress node that clients were sent to at the last read, if any
tolerated_until=
distrusted_until=0
failures=0
delay=1
next_attempt=0

call_hook() {
	local status=0
	timeout --verbose --kill-after 1 "$HOOK_TIMEOUT" /scripts/hook "$1" </dev/null || status=$?
	((status == 0)) || log "The hook's $1 has failed with exit code $status."
	return "$status"
}

is_elected() { [[ -e /run/pod/elected ]] && ((EPOCHSECONDS - $(</run/pod/elected) <= 2)); }

read_target() {
	local output address addresses
	output=$(call_hook read) || return
	read -r -a addresses <<<"${output//$'\n'/ }"
	read_nodes
	target=
	for address in "${addresses[@]}"; do
		if [[ $address == "$NODE_ADDRESS" || $address == "$PUBLIC_ADDRESS" ]]; then
			target=$NODE_ADDRESS
		elif is_ingress_node "$address"; then
			target=$address
		fi
	done
}

# While VRRP is blocked, several nodes are elected. Each move would reset connections, so they leave a working one alone.
tolerate_target() {
	[[ $target ]] && is_healthy "$target" || return
	tolerated_until=${tolerated_until:-$((SECONDS + patience))}
	((SECONDS < tolerated_until))
}

# A drained node needs time to finish its connections. An election takes some, but it may have preceded the drain.
target_is_finishing() {
	[[ $target ]] && is_withdrawn "$target" || return
	((SECONDS < ${withdrawn_at[$target]-$SECONDS} + grace))
}

move_here() {
	log "Moving ${ADDRESS:-$DNS_NAME} to this node."
	distrusted_until=$((SECONDS + write_penalty))
	call_hook write || return
	read_target || return
	if [[ $target != "$NODE_ADDRESS" ]]; then
		log "The hook's write has succeeded, but its read does not print $PUBLIC_ADDRESS."
		return 1
	fi
}

attempt() {
	read_target || return
	if [[ $target != "$NODE_ADDRESS" ]] && is_elected; then
		tolerate_target || target_is_finishing || move_here || return
	fi
	if [[ $target == "$NODE_ADDRESS" ]]; then
		tolerated_until=
		distrusted_until=0
	fi
}

note_success() {
	failures=0
	delay=1
	((SECONDS < distrusted_until)) || touch /run/pod/hook-works
	if is_elected; then
		next_attempt=$((SECONDS + HOOK_INTERVAL))
	else
		next_attempt=$((SECONDS + 6 * HOOK_INTERVAL))
	fi
}

note_failure() {
	target=
	failures=$((failures + 1))
	((failures < 3)) || rm -f /run/pod/hook-works
	delay=$((2 * delay < longest_delay ? 2 * delay : longest_delay))
	next_attempt=$((SECONDS + delay))
}

target_has_failed() { [[ $target && $target != "$NODE_ADDRESS" ]] && ! is_healthy "$target"; }

trap 'exit 0' TERM
was_elected=false
while true; do
	read_nodes
	note_withdrawals
	if ! is_elected; then
		was_elected=false
		tolerated_until=
	elif ! $was_elected || target_has_failed; then
		was_elected=true
		next_attempt=0
	fi
	if ((SECONDS >= next_attempt)); then
		if attempt; then note_success; else note_failure; fi
	fi
	sleep 0.5
done
