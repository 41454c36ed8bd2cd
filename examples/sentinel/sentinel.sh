#!/bin/sh
# Sentinel never forgets a peer, so a removed fourth one would still count towards the majority. Only three members run it.
case $(hostname) in
member-[012]) ;;
*)
	trap exit TERM
	sleep infinity &
	wait
	;;
esac

# Sentinel records the current primary and its peers in this file, so only the first start writes it.
[ -s /data/sentinel.conf ] || cat >/data/sentinel.conf <<END
sentinel resolve-hostnames yes
sentinel announce-hostnames yes
sentinel announce-ip $(hostname).member
sentinel monitor main member-0.member 6379 2
sentinel down-after-milliseconds main 5000
sentinel failover-timeout main 10000
END
exec redis-server /data/sentinel.conf --sentinel
