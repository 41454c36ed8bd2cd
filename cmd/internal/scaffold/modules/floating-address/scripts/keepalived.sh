# shellcheck shell=bash
# Configures and runs keepalived, which elects the node with the highest priority.

state=BACKUP # the last VRRP state that keepalived has reported
keepalived=  # the ID of its process group
configured_nodes=
priority=

# The list of peers includes the node itself, because keepalived uses multicast if the list is empty.
print_configuration() {
	cat <<-END
		global_defs {
		  vrrp_notify_fifo /run/pod/events
		  max_auto_priority -1
		}

		track_file rank {
		  file /run/pod/priority
		}

		vrrp_instance ingress {
		  interface $node_interface
		  virtual_router_id $ROUTER_ID
		  priority 1
		  track_file {
		    rank weight 1
		  }
		  unicast_src_ip $NODE_ADDRESS
		  check_unicast_src
		  unicast_peer {
		$(printf '    %s\n' "${nodes[@]}")
		  }
		$(print_address)
		}
	END
}

# Without no_track, keepalived would resign when that of the node's next pod starts and removes the address.
print_address() {
	if [[ $MODE != switch ]]; then
		echo "  no_virtual_ipaddress"
		return
	fi
	cat <<-END
		  virtual_ipaddress {
		    $ADDRESS/32 dev $switch_interface no_track
		  }
		  garp_master_delay 1
		  garp_lower_prio_delay 1
		  garp_master_refresh 5
	END
	if [[ $switch_interface != "$node_interface" ]]; then
		printf '  track_interface {\n    %s\n  }\n' "$switch_interface"
	fi
}

write_configuration() {
	publish /run/pod/keepalived.conf "$(print_configuration)"
	configured_nodes=${nodes[*]}
}

is_holder() { [[ $state == MASTER ]]; }

# Each criterion outweighs all later ones. A failure only lowers the priority, so the address stays where it is if all
# nodes fail together. keepalived acts after three seconds, which hides a single failed check.
update_priority() {
	local i points=0
	if is_healthy "$NODE_ADDRESS"; then ((points += 128)); fi
	if [[ -e /run/pod/hook-works || $MODE == switch ]]; then ((points += 64)); fi
	if is_holder; then ((points += 32)); fi
	# Nodes with the same priority would claim the address at the same moment.
	for i in "${!nodes[@]}"; do
		[[ ${nodes[i]} != "$NODE_ADDRESS" ]] || points=$((points + 29 * (i + 1) / ${#nodes[@]}))
	done
	[[ $points == "$priority" ]] || publish /run/pod/priority "$points"
	priority=$points
}

start_keepalived() {
	write_configuration
	update_priority
	[[ $MODE != switch ]] || echo "$ADDRESS $switch_interface" >/run/node/claim
	setsid keepalived --dont-fork --dont-respawn --vrrp --log-console --no-syslog --use-file /run/pod/keepalived.conf \
		--pid /run/pod/keepalived.pid --vrrp_pid /run/pod/vrrp.pid &
	keepalived=$!
	disown

	# keepalived starts as BACKUP, and needs three seconds to resume the role of the previous pod.
	local wanted=$state deadline=$((SECONDS + 15))
	state=STOP
	while [[ $state != "$wanted" && $state != MASTER ]] && ((SECONDS < deadline)); do
		await_event 0.5
	done
}

update_peers() {
	[[ ${nodes[*]} != "$configured_nodes" ]] || return 0
	log "The ingress nodes are now ${nodes[*]}."
	write_configuration
	kill -HUP "$keepalived"
}

# await_event SECONDS waits for a line such as: INSTANCE "ingress" MASTER 200
await_event() {
	local event
	read -r -n 1 -t "$1" -u "$events" || return 0 # a timeout in the middle of a line would lose the event
	read -r -u "$events" _ _ event _
	case $event in
	MASTER | BACKUP | FAULT | STOP) state=$event ;;
	esac
}

# check_claim restarts the container if another program, such as a network manager, has taken the holder's address away.
check_claim() {
	[[ $MODE == switch ]] && is_holder || return 0
	[[ $(interfaces_with "$ADDRESS") != *"$switch_interface"* ]] || return 0
	await_event 2 # keepalived may just have resigned
	! is_holder || fail "$ADDRESS was removed from $switch_interface."
}
