# shellcheck shell=sh disable=SC2154
# Usage: leave.sh ROLE
# The file leaving-ROLE lets the probe distinguish an interrupted leave from a missing disk.

find_program
require_configure
if mkdir -p "$state"; then # a machine whose disk is full can still leave
	touch "$state/leaving-$1" || :
fi
"$berth" cluster leave --local --auto-approve "--roles=$1"
rm -f "$state/leaving-$1"
