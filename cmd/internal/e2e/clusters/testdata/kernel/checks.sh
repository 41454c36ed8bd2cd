#!/bin/sh
# Usage, at the top of the repository: checks.sh DIR
#
# Installs bin/berth on the machine in DIR, and runs the checks of TestDistributionKernel that match $ONLY.
set -eu
dir=$1
files=$(mktemp -d)
trap 'rm -rf "$files"' EXIT
"${GO:-go}" test -vet=off -c -o "$files/test" ./cmd/internal/e2e/clusters
cp bin/berth cmd/internal/cli/machine/units/*.service "$files"
cat >"$files/script" <<END
install /mnt/berth /usr/bin
cp /mnt/*.service /lib/systemd/system
systemctl daemon-reload
BERTH_DISPOSABLE_MACHINE=1 /mnt/test -test.v -test.run '^TestDistributionKernel\$/(${ONLY:-})' | tee /tmp/output
grep -q '^--- PASS: TestDistributionKernel' /tmp/output
END
"$(dirname "$0")/run.sh" "$dir" "$files" "$dir/checks.console"
