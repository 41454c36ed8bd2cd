#!/bin/sh
# Usage: ci/gitlab.sh comment|propose|withdraw
#
# Posts plan.md as the one comment of the merge request $NUMBER, or proposes or withdraws the
# promotion.
set -eu

api() {
	curl --fail --silent --show-error --header "PRIVATE-TOKEN: $COMMENT_TOKEN" "$@"
}

case $1 in
comment)
	# A job's own token cannot write comments. Without COMMENT_TOKEN, the plan is only an artifact.
	[ -s plan.md ] && [ -n "${COMMENT_TOKEN:-}" ] || exit 0
	notes=$CI_API_V4_URL/projects/$CI_PROJECT_ID/merge_requests/$NUMBER/notes
	user=$(api "$CI_API_V4_URL/user")
	oldest=$(api "$notes?sort=asc&per_page=100")
	id=$(printf %s "$oldest" | jq --argjson user "$user" 'first(.[] | select(.author.id == $user.id and (.system | not)) | .id)')
	if [ -n "$id" ]; then
		api --request PUT --data-urlencode body@plan.md "$notes/$id" >/dev/null
	else
		api --request POST --data-urlencode body@plan.md "$notes" >/dev/null
	fi
	;;
propose)
	git push --force -o merge_request.create -o merge_request.target=main \
		-o merge_request.title="Promote staging to production" "$CI_REPOSITORY_URL" promotion
	;;
withdraw)
	proposed=$(git ls-remote "$CI_REPOSITORY_URL" refs/heads/promotion)
	[ -z "$proposed" ] || git push --delete "$CI_REPOSITORY_URL" promotion
	;;
esac
