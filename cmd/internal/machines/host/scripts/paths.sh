# shellcheck shell=sh disable=SC2016
# Usage: paths.sh listen|send|end [PROTOCOL,ADDRESS,PORT,ID...]
# Tests paths with the system's own programs, so that it works beside any version of Berth. The kernel may hold a UDP port,
# so rules without a target count those packets. Their length identifies the path, also behind NAT.

chain=BERTH-PATH-TEST
least_length=100

# end prints the IDs of the UDP paths on which nothing has arrived, and removes what listen has added.
end() {
	systemctl stop 'berth-path-test-*'
	for tables in iptables ip6tables; do
		"$tables-save" --counters --table raw 2>/dev/null || :
	done | awk -v chain=$chain -v least=$least_length '
		$3 == chain { arrived[$NF - least] += ($1 != "[0:0]") }
		END { for (id in arrived) if (!arrived[id]) print id, "no packet arrived" }'
	for tables in iptables ip6tables; do
		for command in "-D PREROUTING -j $chain" "-F $chain" "-X $chain"; do
			# shellcheck disable=SC2086 # it has several words
			$tables -w -t raw $command 2>/dev/null || :
		done
	done
}

listen_tcp() {
	systemctl is-active --quiet "berth-path-test-$port" ||
		systemd-run --quiet --collect --unit "berth-path-test-$port" --property RuntimeMaxSec=120 \
			systemd-socket-activate --accept --listen "$port" true
}

# If the kernel lacks a module for these rules, the path counts as open. The node tests it again when it joins.
listen_udp() {
	for tables in iptables ip6tables; do
		if $tables -w -t raw -N $chain; then
			$tables -w -t raw -I PREROUTING -j $chain
		fi
		$tables -w -t raw -A $chain -p udp --dport "$port" -m length --length $((least_length + id)) || :
	done 2>/dev/null
}

# send_tcp prints the ID of a blocked path with the reason. It tries again, because the listener may still be starting.
send_tcp() {
	for _ in 1 2 3; do
		error=$(timeout 3 bash -c ': <>"/dev/tcp/$1/$2"' bash "$address" "$port" 2>&1) && return
		sleep 1
	done
	error=${error##*: }
	echo "$id ${error:-no answer}"
}

send_udp() {
	case $(getent ahosts "$address" | awk '{ print $1; exit }') in
	*:*) headers=48 ;;
	*) headers=28 ;;
	esac
	for _ in 1 2 3; do
		bash -c 'printf "%$3s" >"/dev/udp/$1/$2"' bash "$address" "$port" $((least_length + id - headers)) 2>/dev/null || :
		sleep 0.2
	done
}

action=$1
shift
case $action in
listen) end >/dev/null ;;
end) end ;;
esac
for path; do
	IFS=, read -r protocol address port id <<-END
		$path
	END
	case $action in
	listen) "listen_$protocol" ;;
	send) "send_$protocol" & ;;
	esac
done
wait
