# shellcheck shell=sh disable=SC2154
# Usage: guard.sh SIZE <GUARD
# Replaces the list of those who may reach Berth's ports, or deletes it if SIZE is 0.

find_program
if [ "$1" = 0 ]; then
	rm -f "$guard"
else
	receive_file "$guard" "$1"
fi
# An older program is about to be upgraded, and the new services then read the file.
format=$(build_field "$berth" format)
[ "${format:-0}" -lt 6 ] || "$berth" cluster guard
