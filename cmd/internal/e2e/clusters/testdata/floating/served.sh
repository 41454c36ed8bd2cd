#!/bin/bash
# Usage: served.sh URL
#
# Waits at most a minute until curl gets a page three times in a row, and prints when it got the first, in microseconds.
successes=0
while ((successes < 3)); do
	((SECONDS < 60)) || exit 1
	if curl --silent --fail --connect-timeout 0.3 --max-time 3 --output /dev/null "$1"; then
		((successes++ > 0)) || first=${EPOCHREALTIME/./}
	else
		successes=0
		sleep 0.05
	fi
done
echo "$first"
