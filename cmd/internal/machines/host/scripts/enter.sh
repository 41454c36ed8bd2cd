# shellcheck shell=sh disable=SC2154
# Usage: enter.sh create|join ARGUMENT... [<TOKEN]

find_program
require_configure
# A further role keeps its data beside that of the role that the machine has.
for role in master node; do
	find_data $role
	if [ -e "$settings/$role.env" ] && [ "${data##*/}" = $role ]; then
		set -- "$@" "--data=${data%/*}"
		break
	fi
done
note_flags "$@"
"$berth" cluster "$@"
