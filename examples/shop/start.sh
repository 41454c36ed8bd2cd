#!/usr/bin/env bash
# Starts the demo with real containers if this machine can run it. Otherwise it says why, and starts the simulated demo.
# Usage: start.sh PATH-TO-BERTH
set -euo pipefail
berth=${1:?usage: $0 PATH-TO-BERTH}
here=$(dirname "$0")

simulate() {
  printf '%s\n\n' "The demo uses simulated nodes, and leaves out the containers, the requests and the database." "$@"
  exec "$here/demo-simulated.sh" "$berth"
}

# A node starts without br_netfilter, but the shop's pods could not reach a service on their own node.
if ! report=$("$berth" doctor) || [[ $report = *br_netfilter* ]]; then
  simulate "This machine cannot run its containers:" "$(grep -v '^ok' <<<"$report")"
fi
if ! command -v apt-get >/dev/null || ! command -v dpkg-deb >/dev/null; then
  simulate "The image of its database is built with apt-get and dpkg-deb, which this machine lacks." \
    "To run your own containers here, use: $berth dev up"
fi
if ! command -v curl >/dev/null; then
  simulate "Its requests need curl, which is not installed."
fi
exec "$here/demo.sh" "$berth"
