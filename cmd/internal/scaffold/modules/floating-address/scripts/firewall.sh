# shellcheck shell=bash
# The module has one chain in the table filter, for VRRP, and one in the table mangle, for moves of the address.

chain=FLOATING-$ROUTER_ID
jumps=(filter/INPUT filter/OUTPUT mangle/PREROUTING)
applied_rules=

# The rules must be in the same backend as those of the machine.
iptables="iptables-nft"
if [[ $(iptables-legacy-save 2>/dev/null) == *BERTH-INPUT* ]]; then
	iptables="iptables-legacy"
fi

vrrp_rules() {
	local node
	echo "-A $chain -p 112 -i lo -j DROP" # the node is in its own list of peers
	for node in "${nodes[@]}"; do
		echo "-A $chain -p 112 -s $node -j ACCEPT"
	done
}

# On a switch, the new holder passes the packets of connections that it does not know to the node that has withdrawn
# last, instead of resetting them. That node answers the clients directly.
relay_rules() {
	local node former='' latest=-1
	! is_withdrawn "$NODE_ADDRESS" || return 0
	for node in "${nodes[@]}"; do
		if is_withdrawn "$node" && ((${withdrawn_at[$node]} > latest)); then
			former=$node
			latest=${withdrawn_at[$node]}
		fi
	done
	[[ $former ]] || return 0
	local unknown="-i $switch_interface -d $ADDRESS -p tcp ! --syn -m conntrack --ctstate NEW,INVALID"
	echo "-A $chain $unknown -j TEE --gateway $former"
	echo "-A $chain $unknown -j DROP"
}

# A provider's network cannot relay packets. There, a withdrawn node accepts no connections while the address moves, so
# that few are open at that moment. Clients repeat their SYN, which then reaches the new holder.
pause_rules() {
	local longest_pause=10
	if is_withdrawn "$NODE_ADDRESS" && ((SECONDS < ${withdrawn_at[$NODE_ADDRESS]} + longest_pause)); then
		echo "-A $chain ! -i lo -d $ADDRESS -p tcp --syn -j DROP"
	fi
}

print_rules() {
	printf '%s\n' '*filter' ":$chain -"
	vrrp_rules
	printf '%s\n' COMMIT '*mangle' ":$chain -"
	case $MODE in
	switch) relay_rules ;;
	provider) pause_rules ;;
	esac
	echo COMMIT
}

update_firewall() {
	local rules
	note_withdrawals
	rules=$(print_rules)
	[[ $rules != "$applied_rules" ]] || return 0
	"$iptables-restore" --wait --noflush <<<"$rules" || log "Cannot set these firewall rules: $rules"
	applied_rules=$rules
}

# jump OPERATION TABLE/CHAIN
jump() { "$iptables" --wait --table "${2%/*}" "$1" "${2#*/}" --jump "$chain"; }

# restore_firewall adds the rules at the start, and after a reload of the machine's firewall. A missing rule is no reason
# to give up the address.
restore_firewall() {
	local from
	for from in "${jumps[@]}"; do
		! jump --check "$from" 2>/dev/null || continue
		applied_rules=
		update_firewall
		jump --insert "$from" || log "Cannot add the firewall rules to $from."
	done
}

# refuse_health_checks makes the hooks of the other nodes move the address, although this node's ingress still works.
refuse_health_checks() {
	local node
	for node in "${nodes[@]}"; do
		"$iptables" --wait --append "$chain" -s "$node" -d "$NODE_ADDRESS" -p tcp --dport "$HTTP_PORT" --syn -j REJECT
	done
}

remove_firewall() {
	local from table
	for from in "${jumps[@]}"; do
		jump --delete "$from"
	done
	for table in filter mangle; do
		"$iptables" --wait --table "$table" --flush "$chain"
		"$iptables" --wait --table "$table" --delete-chain "$chain"
	done
}
