#!/bin/sh
# Usage: ci/if-promoted.sh COMMAND...
#
# Runs a command that needs environments/production.json, which the first promotion creates.
# Without that file, it fails unless production is empty.
set -eu
[ ! -e environments/production.json ] || exec "$@"

running=$(berth get stacks --jq '.items[] | select(.spec.environment == "production") | .meta.name')
[ -n "$running" ] || exit 0
echo "Production has stacks, but environments/production.json is missing." >&2
echo "Restore that file, or remove the stacks with: berth destroy --environment production" >&2
exit 1
