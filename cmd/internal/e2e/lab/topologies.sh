#!/bin/bash
# Usage: topologies.sh NAME COMMAND...
#
# Builds models of real networks from namespaces whose names begin with NAME. The machines are n1, n2 and n3. The router
# "world" connects all sites and the machine "client", and has no link to anything else.
set -eu
name=$1

at() { nsenter --net="/run/netns/$name-$1" "${@:2}"; }

add() {
	for host; do
		ip netns add "$name-$host"
		at "$host" ip link set lo up
		at "$host" sh -c 'cd /proc/sys/net; echo 1 >ipv4/ip_forward; echo 0 >ipv6/conf/default/accept_dad'
	done
}

# plug HOST ROUTER [MTU [INTERFACE]]. Without segmentation offload, routers see packets in their real size.
plug() {
	at "$2" ip link add "to-$1" up mtu "${3:-1500}" type veth peer name "${4:-eth0}" mtu "${3:-1500}" netns "$name-$1"
	at "$1" ip link set "${4:-eth0}" up gso_max_segs 1
}

# rented HOST NUMBER gives a host one public address of each family.
rented() {
	plug "$1" world
	at world ip address add 169.254.9.1/32 dev "to-$1"
	at world ip address add "2001:db8:$2::1/64" dev "to-$1"
	at world ip route add "203.0.113.$2" dev "to-$1"
	at "$1" ip address add "203.0.113.$2/32" dev eth0
	at "$1" ip address add "2001:db8:$2::2/64" dev eth0
	at "$1" ip route add default via 169.254.9.1 dev eth0 onlink
	at "$1" ip route add default via "2001:db8:$2::1"
}

# switched HOST ROUTER ADDRESS [MTU] connects a host to the switch of a router.
switched() {
	plug "$1" "$2" "${4:-1500}"
	at "$2" ip link set "to-$1" master switch
	at "$1" ip address add "$3/24" dev eth0
	at "$1" ip route add default via "${3%.*}.1"
}

# site NUMBER SUBNET MTU MACHINE... puts machines on the switch of a router. Machine nN has the address SUBNET.1N.
site() {
	add "r$1"
	rented "r$1" "10$1"
	at "r$1" ip link add switch up mtu "$3" type bridge
	at "r$1" ip address add "$2.1/24" dev switch
	for host in "${@:4}"; do switched "$host" "r$1" "$2.1${host#n}" "$3"; done
}

# household NUMBER MACHINE... is a site whose router accepts no connections from outside.
household() {
	site "$1" 192.168.0 1500 "${@:2}"
	at "r$1" iptables -t nat -A POSTROUTING -o eth0 -j MASQUERADE --random
	at "r$1" iptables -A INPUT -i eth0 -j DROP
}

# firewall MACHINE drops what ufw would, except for the API of a master.
firewall() {
	for tables in iptables ip6tables; do
		at "$1" $tables-restore --noflush <<-END
			*filter
			:INPUT DROP
			:FORWARD DROP
			-A INPUT -i lo -j ACCEPT
			-A INPUT -m conntrack --ctstate RELATED,ESTABLISHED -j ACCEPT
			-A INPUT -p ipv6-icmp -j ACCEPT
			-A INPUT -p tcp --dport 7400 -j ACCEPT
			COMMIT
		END
	done
}

internet() {
	add world client
	at world sh -c 'echo 1 >/proc/sys/net/ipv6/conf/all/forwarding'
	at world ip route add blackhole default
	rented client 99
}

up() {
	down
	internet
	add n1 n2 n3
}

down() {
	for file in "/run/netns/$name"-*; do
		[ ! -e "$file" ] || ip netns delete "${file##*/}"
	done
}

# The topologies follow. On the switch of flat and cloud, n4 is a machine outside the cluster.

flat() {
	add n4
	site 1 10.204.0 "${1:-1500}" n1 n2 n3 n4
}

cloud() {
	flat "${1:-9001}"
	at r1 sh -c 'echo 1 >/proc/sys/net/bridge/bridge-nf-call-iptables'
	at r1 iptables -A FORWARD -i switch ! -s 10.204.0.0/24 -j DROP
	at r1 iptables -A FORWARD -o switch ! -d 10.204.0.0/24 -j DROP
	for n in 1 2 3; do at "n$n" ip route add 10.0.0.0/8 via 10.204.0.1; done
}

public() { for n in 1 2 3; do rented "n$n" "1$n"; done; }

private() {
	public
	add r1
	for n in 1 2 3; do
		plug "n$n" r1 1450 eth1
		at r1 ip address add 10.204.0.1 peer "10.204.0.1$n" dev "to-n$n"
		at "n$n" ip address add "10.204.0.1$n" peer 10.204.0.1 dev eth1
		at "n$n" ip route add 10.0.0.0/8 via 10.204.0.1
	done
}

# narrow has a router that fragments packets, or reports that they are too large.
narrow() {
	public
	for n in 1 2 3; do at world ip route replace "203.0.113.1$n" dev "to-n$n" mtu lock 1380; done
}

ipv6() {
	public
	for n in 1 2 3; do at "n$n" ip -4 address flush dev eth0; done
}

nat() {
	for n in 1 2 3; do
		site $n "10.204.$n" 1500 "n$n"
		# A real card completes checksums before the router. Linux 6.18 corrupts incomplete ones when it translates VXLAN.
		at "n$n" ethtool --offload eth0 tx off >/dev/null
		at world ip route add "203.0.113.1$n" via "203.0.113.10$n"
		at "r$n" sh -c 'echo 0 >/proc/sys/net/bridge/bridge-nf-call-iptables'
		at "r$n" iptables -t nat -A PREROUTING -d "203.0.113.1$n" -j DNAT --to-destination "10.204.$n.1$n"
		at "r$n" iptables -t nat -A POSTROUTING -s "10.204.$n.1$n" -j SNAT --to-source "203.0.113.1$n"
	done
}

home() {
	rented n1 11
	household 2 n2 n3
}

homes() {
	rented n1 11
	household 2 n2
	household 3 n3
}

# The machines of a lab get a new network namespace at each boot, so they are connected one by one.

# lab_switch is the switch of flat without machines. The client has a route to it.
lab_switch() {
	site 1 10.204.0 1500
	without_arp r1 switch 1
	at world ip route add 10.204.0.0/24 via 203.0.113.101
}

# on_lab_switch HOST NUMBER
on_lab_switch() {
	switched "$1" r1 "10.204.0.$2"
	without_arp "$1" eth0 "$2"
}

# without_arp HOST INTERFACE NUMBER fixes the hardware addresses of all machines. Otherwise, a failed ARP request would
# reveal a dead machine within three seconds. Addresses from 100 on still use ARP, so that they can float.
without_arp() {
	at "$1" ip link set "$2" address "02:00:00:00:00:$3"
	for n in {10..99}; do
		echo "neighbour replace 10.204.0.$n lladdr 02:00:00:00:00:$n dev $2 nud permanent"
	done | at "$1" ip -batch -
}

# detour add|delete HOST ADDRESS PEER sends the packets from a host to a peer through the router's device "relay".
detour() {
	relay_table r1
	at r1 ip rule "$1" iif switch from "$3" to "$4" table 100
	at "$2" ip route "$1" "$4" via 10.204.0.1
}

# distant add|delete HOST sends all packets from a rented host through the device "relay" of the router "world".
distant() {
	relay_table world
	at world ip rule "$1" iif "to-$2" table 100
}

relay_table() {
	at "$1" sh -c 'cd /proc/sys/net/ipv4/conf; echo 0 >all/rp_filter; echo 0 >relay/rp_filter'
	at "$1" ip link set relay up
	at "$1" ip route replace default dev relay table 100
}

# only_ssh_and_web HOST drops what a rented host sends to other ports than 22, 80 and 443.
only_ssh_and_web() {
	for tables in iptables ip6tables; do
		at world $tables -A FORWARD -i "to-$1" -p tcp -m multiport --dports 22,80,443 -j ACCEPT
		at world $tables -A FORWARD -i "to-$1" -j DROP
	done
}

# admit HOST PORT lets it reach a further TCP port.
admit() { at world iptables -I FORWARD -i "to-$1" -p tcp --dport "$2" -j ACCEPT; }

# no_direct_ssh HOST ADDRESS also closes port 22 of an address to it.
no_direct_ssh() { at world iptables -I FORWARD -i "to-$1" -d "$2" -p tcp --dport 22 -j DROP; }

# remove HOST ROUTER deletes the link itself, because the kernel destroys a namespace only some time later.
remove() {
	at "$2" ip link delete "to-$1"
	ip netns delete "$name-$1"
}

eval "${*:2}"
