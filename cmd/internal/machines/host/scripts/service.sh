# shellcheck shell=sh disable=SC2154
# Usage: service.sh start|restart ROLE [ARGUMENT...]
# The arguments are for berth cluster configure, which refuses invalid flags before it writes them.

action=$1 role=$2
shift 2
if [ $# -gt 0 ]; then
	find_program
	require_configure
	"$berth" cluster configure "$@"
	rm -f "$state/$role.declared-flags"
	note_flags "$@"
fi
systemctl is-enabled --quiet "berth-$role" || systemctl enable --quiet "berth-$role"
systemctl "$action" "berth-$role"
