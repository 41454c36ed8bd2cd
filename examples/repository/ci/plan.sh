#!/bin/sh
# Checks and plans a pull request, and writes the text of its comment to plan.md. Every failure
# leaves a text, so that the comment of an earlier commit does not stay.
set -eu

: >plan.md
trap '[ $? = 0 ] || echo "**The job has failed.** Its log has the details." >>plan.md; cat plan.md' EXIT

# GitLab checks out the source branch, whose plan would undo what main has gained since.
git fetch --quiet origin main
git -c user.name=pipeline -c user.email=pipeline@shop.example merge --quiet --no-edit FETCH_HEAD

if ! checks=$(ci/check.sh 2>&1); then
	printf '## Checks\n\n%s\n\n' "$(printf '%s\n' "$checks" | sed 's/^/    /')" >>plan.md
	exit 1
fi

status=0

# section TITLE ENV [FLAG...]
section() {
	printf '## %s\n\n' "$1" >>plan.md
	env=$2
	shift 2
	berth plan --all stacks --environment "$env" --var-file "environments/$env.hclvars" --format markdown "$@" >>plan.md || status=$?
	echo >>plan.md
}

ci/login.sh staging plan
section "Staging, after this merge" staging
ci/login.sh production plan
if [ -e environments/production.json ]; then
	section "Production, after this merge" production --release environments/production.json
else
	ci/if-promoted.sh true 2>>plan.md || status=$?
fi
section "Production, after the next promotion" production
exit "$status"
