# shellcheck shell=bash
# Every ingress node has the floating address on a link of its own, so it listens there before the first client arrives,
# and can finish its connections after the address has moved. On a switch, keepalived also adds the address to the
# holder's interface, and only that copy answers ARP.

# Berth never takes an address of a link with such a name for that of the machine.
link=floating$ROUTER_ID

# interfaces_with ADDRESS
interfaces_with() { ip -4 -oneline address show to "$1/32" | cut -d ' ' -f 2; }

link_addresses() { ip -4 -oneline address show label "$link" | sed -E 's|.* inet ([0-9.]+).*|\1|'; }

# find_interfaces sets the interface for VRRP, and that of the switch: the one with a direct route to the address, if any.
find_interfaces() {
	node_interface=$(interfaces_with "$NODE_ADDRESS" | head -n 1)
	[[ $node_interface ]] || fail "No interface has the node's address $NODE_ADDRESS. VRRP does not work through NAT."
	switch_interface=$node_interface
	if [[ $MODE == switch && $(ip -4 route show match "$ADDRESS" scope link) =~ dev\ ([^ ]+) ]]; then
		switch_interface=${BASH_REMATCH[1]}
	fi
}

# The module removes its address from interfaces, so it must not adopt one that the machine has for another purpose.
check_address_is_free() {
	[[ $ADDRESS ]] || return 0
	! is_ingress_node "$ADDRESS" || fail "$ADDRESS is the address of an ingress node. Choose a free address."
	local holders
	holders=$(interfaces_with "$ADDRESS")
	if [[ $MODE == switch && $holders && $holders != *floating* ]]; then
		fail "This machine already has $ADDRESS on $holders. Choose a free address, or stop the program that has added it."
	fi
}

# restrict_arp keeps the kernel from answering ARP requests for addresses of scope host, and from naming them as the
# sender of its own requests. It keeps a stricter setting.
restrict_arp() {
	local all=/run/interfaces/all own=/run/interfaces/$switch_interface
	if (($(<"$all/arp_ignore") == 0 && $(<"$own/arp_ignore") == 0)); then
		echo 3 >"$own/arp_ignore"
	fi
	echo 2 >"$own/arp_announce"
}

add_address() {
	[[ $ADDRESS ]] || return 0
	[[ $MODE != switch ]] || restrict_arp
	[[ -e /run/interfaces/$link ]] || ip link add "$link" type bridge
	ip address replace "$ADDRESS/32" dev "$link" scope host
}

# release_address removes the copy that a killed keepalived has left on an interface.
release_address() {
	local address interface
	[[ -s /run/node/claim ]] || return 0
	read -r address interface </run/node/claim
	[[ ! -e /run/interfaces/$interface ]] || ip -4 address flush dev "$interface" to "$address/32"
	rm /run/node/claim
}

# remove_leftovers cleans up after an earlier pod, which may have had another address.
remove_leftovers() {
	local address
	release_address
	for address in $(link_addresses); do
		[[ $address == "$ADDRESS" ]] || ip address delete "$address/32" dev "$link"
	done
}

remove_link() { [[ ! -e /run/interfaces/$link ]] || ip link delete "$link"; }
