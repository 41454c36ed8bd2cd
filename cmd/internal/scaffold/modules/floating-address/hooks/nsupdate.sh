#!/bin/bash
# Points an A record to this node with a dynamic update (RFC 2136). It needs the package bind9-dnsutils, the output of
# tsig-keygen as hook_secret, and the zone's primary server as DNS_SERVER in hook_env.
set -eu

if [[ ! $DNS_SERVER =~ ^[A-Za-z0-9.:-]+$ || ! $PUBLIC_ADDRESS =~ ^([0-9]+\.){3}[0-9]+$ ]]; then
	echo "DNS_SERVER must be a host name or an address, and the node's label public-address must be an IPv4 address." >&2
	exit 1
fi

case $1 in
read)
	# The query is signed, so it fails if the server no longer accepts the key.
	answer=$(dig -k <(echo "$HOOK_SECRET") +tcp +norecurse +noall +comments +answer "@$DNS_SERVER" -q "$DNS_NAME." -t A)
	if [[ ! $answer =~ status:\ (NOERROR|NXDOMAIN) ]]; then
		echo "$answer" >&2
		exit 1
	fi
	# Several records, or one with another TTL, have to be replaced.
	mapfile -t records < <(grep '^[^;]' <<<"$answer")
	read -r _ ttl _ _ address <<<"${records[0]-}"
	if [[ ${#records[@]} == 1 && $ttl == "$DNS_TTL" ]]; then
		echo "$address"
	fi
	;;
write)
	# The server applies both changes or neither, so the name never lacks an address.
	nsupdate -v -k <(echo "$HOOK_SECRET") <<-END
		server $DNS_SERVER
		update delete $DNS_NAME. A
		update add $DNS_NAME. $DNS_TTL A $PUBLIC_ADDRESS
		send
	END
	;;
esac
