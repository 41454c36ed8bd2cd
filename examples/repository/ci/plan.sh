#!/bin/sh
# Plans a pull request, and writes the text of its comment to plan.md, also if a plan fails.
set -eu

# GitLab checks out the source branch, whose plan would undo what main has gained since.
git fetch --quiet origin main
git -c user.name=pipeline -c user.email=pipeline@shop.example merge --quiet --no-edit FETCH_HEAD

status=0
: >plan.md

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
fi
section "Production, after the next promotion" production
cat plan.md
exit "$status"
