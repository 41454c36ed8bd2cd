# shellcheck shell=sh disable=SC2154
# Usage: leave.sh ROLE[,ROLE]

find_program
require_configure
"$berth" cluster leave --local --auto-approve "--roles=$1"
for role in master node; do
	[ -e "$settings/$role.env" ] || rm -f "$state/$role.declared-flags"
done
