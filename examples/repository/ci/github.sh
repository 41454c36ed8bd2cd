#!/bin/sh
# Usage: ci/github.sh comment|propose|withdraw|sweep
#
# Posts plan.md as the one comment of the pull request $NUMBER, proposes or withdraws the
# promotion, or destroys the previews of closed pull requests.
set -eu

case $1 in
comment)
	[ -s plan.md ] || exit 0
	cat plan.md >>"$GITHUB_STEP_SUMMARY"
	if [ "$(wc -c <plan.md)" -gt 65000 ]; then
		echo "The plans are too long for a comment. They are in the summary of the job." >plan.md
	fi
	gh pr comment "$NUMBER" --body-file plan.md --edit-last --create-if-none
	;;
propose)
	git push --force origin promotion
	open=$(gh pr list --head promotion --json isCrossRepository --jq 'map(select(.isCrossRepository | not)) | length')
	if [ "$open" = 0 ]; then
		gh pr create --base main --head promotion --title "Promote staging to production" \
			--body "This release runs in staging. Merge it to deploy it to production."
	fi
	;;
withdraw)
	proposed=$(git ls-remote origin refs/heads/promotion)
	[ -z "$proposed" ] || git push --delete origin promotion
	;;
sweep)
	previews=$(berth get stacks --jq '[.items[].spec.environment // empty | select(test("^pr-[0-9]+$"))] | unique[]')
	status=0
	for env in $previews; do
		case $(gh pr view "${env#pr-}" --json state --jq .state) in
		OPEN) ;;
		CLOSED | MERGED) berth destroy --environment "$env" --destroy-data --auto-approve || status=$? ;;
		*) status=1 ;;
		esac
	done
	exit "$status"
	;;
esac
