# shellcheck shell=sh disable=SC2154
# Usage: check.sh VERSION WANTS_NODE [ARGUMENT...]
# Validates the arguments for berth cluster configure, and prints the results of berth doctor for a new node. It prefers the
# uploaded program to the installed one.

find_program
version=$1 wants_node=$2
shift 2
# An uploaded package cannot run yet, and the installed program may not know the new flags. Later steps check them too.
for packager in deb rpm ''; do
	find_upload "$version" "$packager"
	[ ! -e "$upload" ] || berth=$upload
done
results='[]'
if [ -x "$berth" ] && can_configure; then
	"$berth" cluster configure --dry-run "$@" >&2
	if [ "$wants_node" = true ] && [ ! -e "$settings/node.env" ]; then
		results=$("$berth" doctor --for node --json) || [ $? = 1 ]
	fi
fi
printf '%s\n' "$results"
