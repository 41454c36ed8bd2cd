# shellcheck shell=sh disable=SC2154
# Usage: doctor.sh VERSION ROLE
# Prints the checks for a role that the machine does not have yet. It prefers the uploaded program to the installed one.

find_program
find_upload "$1" ''
[ ! -e "$upload" ] || berth=$upload
if [ -e "$settings/$2.env" ] || ! can_configure; then
	echo '[]'
else
	"$berth" doctor --for "$2" --json || [ $? = 1 ]
fi
