# shellcheck shell=sh disable=SC2154
# Usage: readdress.sh HOST API_ADDRESS FORMER_API_ADDRESS
# Gives the only member of a cluster another address. The arguments contain no character that sed interprets.

find_program
for role in master node; do
	[ -e "$settings/$role.env" ] || continue
	sed -E -i "s/--advertise[= ]+[^ \"']+/--advertise=$1/; s/--join[= ]+[^ \"']+/--join=$2/" "$settings/$role.env"
	sync "$settings/$role.env"
	systemctl restart "berth-$role"
done

# berth cluster create has logged these two accounts in on the machine itself.
for user in root ${SUDO_USER:-}; do
	if runuser -u "$user" -- "$berth" cluster list 2>/dev/null | grep '^\*' | grep -qwF "$3"; then
		runuser -u "$user" -- "$berth" cluster set-address "$2" >/dev/null
	fi
done
