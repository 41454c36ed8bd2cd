#!/bin/bash
# Usage: requests.sh SECONDS URL...
#
# Starts a request to each URL twice a second until the file "stop" exists, and prints a line for each result. A request
# takes SECONDS to send its body, so its connection stays open that long.
seconds=$1
shift

request() {
	{ echo begin; sleep "$seconds"; echo end; } |
		curl --silent --fail --max-time 30 --request GET --upload-file - --header Expect: --output /dev/null \
			--write-out "%{exitcode} $(date +%T.%3N) $1 after %{time_total}s %{errormsg}\n" "$1"
}

while [[ ! -e stop ]] && ((SECONDS < 900)); do
	for url; do request "$url" & done
	sleep 0.5
done
wait
