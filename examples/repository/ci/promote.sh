#!/bin/sh
# Usage: ci/promote.sh ci/github.sh|ci/gitlab.sh
#
# Proposes release.json for production, on the branch "promotion". If it would change nothing, as
# after a revert, an earlier proposal is withdrawn.
set -eu
[ -e release.json ] || exit 0 # the deployment was left to a later job

ci/login.sh production promote
berth promote release.json environments/production.json --all stacks --var-file environments/production.hclvars
git add environments/production.json
if git diff --cached --quiet; then
	exec "$1" withdraw
fi
git checkout --quiet -B promotion
git -c user.name=pipeline -c user.email=pipeline@shop.example commit --quiet --message "Promote $(git rev-parse --short HEAD) to production"
exec "$1" propose
