#!/bin/sh
# A primary that stops asks for a successor, so that clients need not wait until Sentinel notices a failure.
is_primary() { redis-cli -p 26379 SENTINEL get-master-addr-by-name main | grep -qx "$(hostname).member"; }
is_primary || exit 0

redis-cli CLIENT PAUSE 30000 WRITE # holds back the writes that the successor would miss
ask_for_failover() {
	for i in 0 1 2; do
		[ "member-$i" != "$(hostname)" ] || continue # this pod's Sentinel is about to stop
		timeout 2 redis-cli -h "member-$i.member" -p 26379 SENTINEL FAILOVER main | grep -q OK && return
	done
	return 1
}
ask_for_failover || exit 0
while is_primary; do sleep 1; done
