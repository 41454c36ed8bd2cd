#!/bin/sh
# Usage, at the top of the repository: tests.sh DIR PACKAGE...
#
# Runs the basic tests of the packages that need root on the machine in DIR, and then TestSmallCluster.
set -eu
dir=$1 go=${GO:-go} clusters=./cmd/internal/e2e/clusters
shift
files=$(mktemp -d)
trap 'rm -rf "$files"' EXIT
git ls-files -z --cached --others --exclude-standard | tar -c --null --ignore-failed-read -T - | tar -x -C "$files"
for package in "$@" $clusters; do
	"$go" test -vet=off -c -ldflags=-s -o "$files/$package/package.test" "$package"
done
chmod -R a+rX "$files"

# Emulation is too slow for all tests. Those that need root are the ones that skip themselves here without it.
for package; do
	basic=$("$go" run ./cmd/internal/tools/tiers -packages "$package")
	[ -n "$basic" ] || continue
	if ! output=$(cd "$files/$package" && setpriv --reuid 65534 --regid 65534 --clear-groups "$PWD/package.test" -test.v "${basic%% *}" 2>&1); then
		printf '%s\n' "$output" "The tests of $package fail without root." >&2
		exit 1
	fi
	names=$(printf '%s\n' "$output" | sed -n 's/^ *--- SKIP: \([^/ ]*\).*/\1/p' | sort -u | paste -sd '|')
	[ -z "$names" ] || echo "$package $names" >>"$files/selected"
done

# The machine has no compiler, so a run here builds the programs of this test.
"$go" test -vet=off -count 1 -run '^TestSmallCluster$' $clusters
cp -r --parents bin/berth bin/programs "$files"
echo "$clusters TestSmallCluster" >>"$files/selected"

cat >"$files/script" <<'END'
ln -s /bin/true /usr/local/bin/go # The programs are already built.
ln -s /bin/true /usr/local/bin/make
status=0
while read -r package names; do
	echo "== $package"
	cd "/mnt/$package"
	TMPDIR=/var/tmp "$PWD/package.test" -test.v -test.run "^($names)\$" </dev/null || status=1
done </mnt/selected
exit $status
END
"$(dirname "$0")/run.sh" "$dir" "$files" "$dir/tests.console"
