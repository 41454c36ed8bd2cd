#!/bin/bash
# Runs keepalived on one node. During an update the node has two pods, which share these files in /run/node:
#
#   active    locked by the pod that runs keepalived
#   waiting   locked by the pods that are prepared to replace it, until their keepalived runs
#   owner     the name and the entrance of the active pod
#   claim     the address that its keepalived may have added, and the interface
#   handover  exists if a pod has left its successor the role of the holder
set -eu
source /scripts/common.sh
source /scripts/address.sh
source /scripts/firewall.sh
source /scripts/keepalived.sh

await_nodes() {
	local deadline=$((SECONDS + 20))
	until is_ingress_node "$NODE_ADDRESS"; do
		if ((SECONDS > deadline)); then
			fail "ingress-nodes.cluster.local does not list $NODE_ADDRESS. Upgrade this node, and let it advertise an IPv4 address instead of a host name."
		fi
		sleep 0.2
		read_nodes
	done
}

# An update can change the name or the entrance. A pod that differs in both belongs to another use of the module.
check_owner() {
	local name entrance
	read -r name entrance </run/node/owner
	[[ $name == "$NAME" || $entrance == "$ENTRANCE" ]] || fail "$name already uses the router ID $ROUTER_ID. Set another router_id."
}

await_turn() {
	! flock --nonblock "$active" || return 0
	check_owner
	log "Waiting until the previous pod of this node stops."
	flock --shared "$waiting"
	touch /run/pod/ready
	flock "$active" &
	wait $! # unlike a command in the foreground, this lets signals through
}

take_over() {
	echo "$NAME $ENTRANCE" >/run/node/owner
	if [[ -e /run/node/handover ]]; then
		state=MASTER
		rm /run/node/handover
	fi
	read_nodes
	remove_leftovers
	add_address
	restore_firewall
	start_keepalived
	flock --unlock "$waiting"
	touch /run/pod/ready
}

supervise() {
	local next_repair=$((SECONDS + 5))
	until $stopping; do
		kill -0 "$keepalived" 2>/dev/null || fail "keepalived has ended."
		kill -0 "$watcher" 2>/dev/null || fail "The health checks have ended."
		read_nodes
		update_firewall
		update_priority
		if is_holder && [[ $MODE != switch ]]; then
			publish /run/pod/elected "$EPOCHSECONDS"
		fi
		if ((SECONDS >= next_repair)); then
			check_claim
			add_address
			restore_firewall
			next_repair=$((SECONDS + 5))
		fi
		await_event 0.5
		update_peers
	done
}

# hand_over keeps keepalived running until that of the next pod has started, and then kills it, so that it cannot resign.
hand_over() {
	log "Handing over to the next pod of this node."
	if is_holder; then touch /run/node/handover; fi
	trap - EXIT
	flock --unlock "$active"
	flock --wait 20 /run/node/waiting true || log "The next pod has not started keepalived in time."
	kill -KILL -- "-$keepalived"
}

# leave resigns, keeps serving while another node takes the address, and removes all that the pod has added.
leave() {
	set +e # a step that fails must not prevent the others
	kill "$keepalived"
	if [[ $MODE != switch ]]; then
		refuse_health_checks
		sleep 10
	elif is_holder; then
		sleep 2
	fi
	kill -KILL -- "-$keepalived" 2>/dev/null
	release_address
	remove_link
	remove_firewall
}

trap 'exit 0' TERM
rm -f /run/pod/{ready,nodes,events,keepalived.pid,vrrp.pid}
bash /scripts/watch-nodes.sh &
watcher=$!
mkfifo /run/pod/events
exec {events}<>/run/pod/events {active}>/run/node/active {waiting}>/run/node/waiting

if flock --nonblock "$active"; then
	remove_leftovers
	rm -f /run/node/handover
fi
await_nodes
find_interfaces
check_address_is_free
version=$(keepalived --version 2>&1) || fail "The image has no working keepalived: $version"
await_turn

stopping=false
trap 'stopping=true' TERM
trap release_address EXIT
take_over
supervise
if flock --nonblock "$waiting"; then
	leave
else
	hand_over
fi
