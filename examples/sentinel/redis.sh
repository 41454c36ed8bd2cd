#!/bin/sh
# A former primary would start as a primary again, so each member takes the role on which two Sentinels agree.
agreed_primary() {
	for i in 0 1 2; do
		timeout 2 redis-cli -h "member-$i.member" -p 26379 SENTINEL get-master-addr-by-name main | head -n 1
	done | sort | uniq -d | grep .
}
until primary=$(agreed_primary); do sleep 1; done

self=$(hostname).member
[ "$primary" = "$self" ] || set -- --replicaof "$primary" 6379
case $self in
member-[012].member) ;;
*) set -- "$@" --replica-priority 0 ;; # a member without a Sentinel is never promoted
esac
# A primary that is cut off from both replicas refuses writes after about five seconds.
exec redis-server --dir /data --appendonly yes --protected-mode no --replica-announce-ip "$self" \
	--min-replicas-to-write 1 --min-replicas-max-lag 5 --repl-diskless-sync-delay 0 "$@"
