#!/bin/sh
# Plans, applies and checks for drift in any CI system, as berth.yml does on GitHub.
#
#   ci.sh plan     check, plan, and write plan.berth, plan.md and plan.html to $CI_OUT,
#                  with plan.berth.images if it has built images
#   ci.sh apply    apply $CI_OUT/plan.berth, the reviewed plan, and write the
#                  result to $CI_OUT/result.json; exit with 2 if changes remain
#   ci.sh drift    exit with 2 if the cluster differs from the configuration;
#                  $CI_OUT/drift.md lists the differences
#
# BERTH_DIR      directory of the configuration; default: the working directory
# CI_OUT         directory for output files; default: the working directory
# CI_COMMENT     a command that gets the plan as Markdown on its standard input
# BERTH_ADDR     the masters' addresses
# BERTH_PIN      the output of "berth token pin"; the job then logs in with the
#                identity token in BERTH_OIDC_TOKEN, or with one from GitHub
# BERTH_TOKEN    a token from "berth token create", instead of an identity token
# BERTH_VAR_name a variable of the configuration; set it for plan, apply and drift
#
# Exit codes are berth's: 1 error, 3 the plan is stale or was applied before, 4 not
# all changes were carried out, 5 refused by policy, 6 pods that fit nowhere.
set -eu

dir=${BERTH_DIR:-.}
out=${CI_OUT:-.}
export BERTH_INPUT=0

login() {
	if [ -z "${BERTH_TOKEN:-}" ] && [ -n "${BERTH_PIN:-}" ]; then
		berth login --oidc --as "$1"
	fi
}

plan() {
	berth fmt --check --recursive "$dir"
	berth -C "$dir" validate
	login plan
	rm -f "$out/plan.berth" "$out/plan.berth.images" "$out/plan.md" "$out/plan.html"
	status=0
	berth -C "$dir" plan --build --out "$out/plan.berth" --html-into "$out/plan.html" || status=$?
	case $status in
	0 | 4 | 5 | 6) ;; # 4: the rollout would fail, 5: refused by a policy or guard, 6: pods that fit nowhere; the Markdown says which
	*) exit "$status" ;;
	esac
	berth show --format markdown "$out/plan.berth" >"$out/plan.md"
	if [ -n "${CI_COMMENT:-}" ]; then
		sh -c "$CI_COMMENT" <"$out/plan.md"
	fi
	exit "$status"
}

apply() {
	if [ ! -f "$out/plan.berth" ]; then
		echo "ci.sh: there is no $out/plan.berth; pass it on as an artifact from the job that planned" >&2
		exit 1
	fi
	login deploy
	status=0
	: >"$out/result.json"
	berth -C "$dir" apply --json-into "$out/result.json" "$out/plan.berth" || status=$?
	# The plan lacks the effects of changes that were merged after it was made.
	[ "$status" != 0 ] || berth -C "$dir" plan --detailed-exitcode || status=2
	case $status/$(result outcome) in
	0/*) exit 0 ;;
	2/complete | 2/unchanged) said="the plan was applied, but a new plan is not empty or has failed. Plan again, and have that plan reviewed." ;;
	3/refused) said="the reviewed plan is stale; nothing was written. Plan again, and have that plan reviewed." ;;
	*/refused) said="the plan was refused; nothing was written." ;;
	*/already_applied) said="an earlier run has applied this plan, with the outcome \"$(result earlier_outcome)\"." ;;
	*/reverted) said="the rollout failed and was reverted." ;;
	*/failed) said="the rollout failed, and some of its changes remain." ;;
	*/paused) said="the rollout is paused and waits for a decision." ;;
	*/superseded) said="a later apply took over, and not all changes of this plan were carried out." ;;
	*) said="the result is not known; the plan may be rolling out. Run this job again to follow it." ;;
	esac
	echo "ci.sh: $said" >&2
	exit "$status"
}

# result prints a string at the top level of result.json.
result() {
	sed -n "s/^  \"$1\": \"\(.*\)\",\{0,1\}\$/\1/p" "$out/result.json"
}

drift() {
	login plan
	status=0
	berth -C "$dir" plan --detailed-exitcode --format markdown >"$out/drift.md" || status=$?
	case $status in
	0) echo "The cluster matches the configuration." ;;
	2 | 4 | 6)
		cat "$out/drift.md"
		status=2
		;;
	esac
	exit "$status"
}

case ${1:-} in
plan | apply | drift) "$1" ;;
*)
	sed -n '2,/^set/s/^# \{0,1\}//p' "$0" >&2
	exit 64
	;;
esac
