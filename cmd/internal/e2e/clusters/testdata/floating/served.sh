#!/bin/bash
# Usage: served.sh URL
#
# Requests a page ten times a second, each over a new connection, and prints the time of each success in microseconds.
# curl caches names, so each process sends only a few requests.
while ((SECONDS < 900)); do
	curl --silent --fail --connect-timeout 0.3 --max-time 1 --rate 10/s --header 'Connection: close' \
		--write-out '%{stderr}%{exitcode}\n' "$1?[1-10]" 2>&1 >/dev/null
done | while read -r code; do
	((code != 0)) || echo "${EPOCHREALTIME/./}"
done
