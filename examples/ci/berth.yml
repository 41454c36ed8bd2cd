# Copy this file to .github/workflows/berth.yml. The README of examples/ci describes the setup.
#
# Write the tag or commit of Berth that the jobs install to the file .berth-version.
#
# Set these repository variables, which are not secret:
#   BERTH_ADDR  the addresses of the masters, separated by commas
#   BERTH_PIN   the output of "berth token pin"
#
# Jobs log in with GitHub's identity token. If the masters cannot reach GitHub, create
# tokens with "berth token create" instead, and store them as secrets:
#   BERTH_PLAN_TOKEN    role planner; a secret of the repository
#   BERTH_DEPLOY_TOKEN  role admin; a secret of the environment "berth". Restrict that
#                       environment to the main branch, because anyone who can push a
#                       branch can read the secrets of the repository.
name: berth

on:
  pull_request:
  push:
    branches: [main]
  schedule:
    - cron: "17 5 * * *"
  workflow_dispatch:
    inputs:
      plan_run:
        description: "ID of the run whose plan to apply. Leave it empty to plan this branch."
        required: false

permissions: {}

env:
  BERTH_ADDR: ${{ vars.BERTH_ADDR }}
  BERTH_PIN: ${{ vars.BERTH_PIN }}
  BERTH_DIR: .
  BERTH_INPUT: "0"
  # Set the configuration's variables here, as BERTH_VAR_name. All three jobs need
  # them: plan, apply and drift.

jobs:
  plan:
    if: github.event_name == 'pull_request' || github.event_name == 'workflow_dispatch' && inputs.plan_run == ''
    runs-on: ubuntu-latest
    permissions:
      contents: read
      id-token: write
      pull-requests: write
    env:
      BERTH_TOKEN: ${{ secrets.BERTH_PLAN_TOKEN }}
    steps:
      - uses: actions/checkout@v5
      - uses: actions/setup-go@v6
        with: { go-version: "1.27", cache-dependency-path: .berth-version }
      - name: Install berth
        run: GOTOOLCHAIN=auto go install "github.com/berthdev/berth/cmd/berth@$(cat .berth-version)"
      - name: Check
        run: |
          berth fmt --check --recursive "$BERTH_DIR"
          berth -C "$BERTH_DIR" validate
      - name: Log in
        run: test -n "$BERTH_TOKEN" || berth login --oidc
      - name: Plan
        id: plan
        run: |
          status=0
          berth -C "$BERTH_DIR" plan --build --format github --out plan.berth --html-into plan.html || status=$?
          case $status in
            0 | 4 | 5 | 6) ;; # 4: the rollout would fail, 5: refused by a policy or guard, 6: pods that fit nowhere; the comment says which
            *) exit "$status" ;;
          esac
          berth show --format markdown plan.berth > plan.md
          cat plan.md >> "$GITHUB_STEP_SUMMARY"
          echo "status=$status" >> "$GITHUB_OUTPUT"
      - name: Upload the HTML report
        id: page
        if: always() # the HTML report is also written if a condition refuses the plan
        uses: actions/upload-artifact@v7
        with:
          path: plan.html
          archive: false # so that the link opens it in the browser
          if-no-files-found: ignore
      - name: Comment on the pull request
        if: github.event_name == 'pull_request'
        env:
          GH_TOKEN: ${{ github.token }}
          NUMBER: ${{ github.event.pull_request.number }}
          PAGE: ${{ steps.page.outputs.artifact-url }}
        run: |
          { echo "<!-- berth plan of $BERTH_DIR -->"; cat plan.md; printf '\n[HTML report](%s) with charts of readiness and nodes\n' "$PAGE"; } > comment.md
          comments="repos/$GITHUB_REPOSITORY/issues/$NUMBER/comments"
          id=$(gh api --paginate "$comments" --jq ".[] | select(.user.type == \"Bot\" and (.body | startswith(\"<!-- berth plan of $BERTH_DIR -->\"))) | .id" | head -n 1)
          if [ -n "$id" ]; then
            gh api --silent --method PATCH "repos/$GITHUB_REPOSITORY/issues/comments/$id" --field body=@comment.md
          else
            gh api --silent --method POST "$comments" --field body=@comment.md
          fi
      - name: Fail if the plan is refused
        env:
          STATUS: ${{ steps.plan.outputs.status }}
        run: exit "$STATUS"
      - name: Upload the plan
        uses: actions/upload-artifact@v7
        with:
          name: berth-plan
          path: plan.berth* # with plan.berth.images, if the plan has built any
          if-no-files-found: error

  apply:
    if: github.event_name == 'push' || github.event_name == 'workflow_dispatch' && inputs.plan_run != ''
    runs-on: ubuntu-latest
    # "queue: max" keeps waiting runs instead of cancelling them, so that every merge is
    # applied in turn. The key is newer than actionlint 1.7.12, which reports it as an error.
    concurrency: { group: berth-apply, queue: max }
    permissions:
      actions: read
      contents: read
      id-token: write
      pull-requests: write
    environment: berth
    env:
      BERTH_TOKEN: ${{ secrets.BERTH_DEPLOY_TOKEN }}
    steps:
      - uses: actions/checkout@v5
      - uses: actions/setup-go@v6
        with: { go-version: "1.27", cache-dependency-path: .berth-version }
      - name: Install berth
        run: GOTOOLCHAIN=auto go install "github.com/berthdev/berth/cmd/berth@$(cat .berth-version)"
      - name: Fetch the reviewed plan
        id: reviewed
        env:
          GH_TOKEN: ${{ github.token }}
          PLAN_RUN: ${{ inputs.plan_run }}
        run: |
          run=$PLAN_RUN
          if [ -z "$run" ]; then
            merged=$(gh api "repos/$GITHUB_REPOSITORY/commits/$GITHUB_SHA/pulls" --jq '[.[] | select(.merged_at != null)][0] | select(. != null) | "\(.number) \(.head.sha)"')
            if [ -z "$merged" ]; then
              echo "::error::$GITHUB_SHA was not merged from a pull request, so nobody has reviewed a plan of it. Run this workflow manually to make one."
              exit 1
            fi
            number=${merged% *}
            echo "number=$number" >> "$GITHUB_OUTPUT"
            run=$(gh run list --workflow berth.yml --event pull_request --commit "${merged#* }" --status success --limit 1 --json databaseId --jq '.[0].databaseId // empty')
            if [ -z "$run" ]; then
              echo "::error::There is no successful plan of the last commit of pull request $number. Run this workflow manually to make one."
              exit 1
            fi
          fi
          gh run download "$run" --name berth-plan
      - name: Log in
        run: test -n "$BERTH_TOKEN" || berth login --oidc
      - name: Apply
        id: apply
        run: |
          status=0
          : > result.json
          berth -C "$BERTH_DIR" apply --json-into result.json plan.berth || status=$?
          # The plan lacks the effects of pull requests that were merged after it was made.
          [ "$status" != 0 ] || berth -C "$BERTH_DIR" plan --detailed-exitcode || status=2
          result() { sed -n "s/^  \"$1\": \"\(.*\)\",\{0,1\}\$/\1/p" result.json; }
          case $status/$(result outcome) in
            0/*) said="Applied exactly as planned here." ;;
            2/complete | 2/unchanged) said="Applied as planned here, but a new plan of the merge is not empty or has failed. Run the workflow manually to plan again, read that plan, and run the workflow again with the ID of that run." ;;
            3/refused) said="Not applied: the plan is stale. Nothing was written. Run the workflow manually to plan again, read that plan, and run the workflow again with the ID of that run." ;;
            5/refused) said="Not applied: refused by a policy, a guard or a freeze." ;;
            6/refused) said="Not applied: some pods would fit nowhere." ;;
            */refused) said="Not applied: exit code $status." ;;
            */already_applied) said="An earlier run has applied this plan, with the outcome: $(result earlier_outcome)." ;;
            */reverted) said="The rollout failed and was reverted." ;;
            */failed) said="The rollout failed, and some of its changes remain." ;;
            */paused) said="The rollout is paused and waits for a decision." ;;
            */superseded) said="Applied only in part: a later apply took over. The log names the changes that were not carried out." ;;
            *) said="The result is not known (exit code $status); the plan may be rolling out. Run this job again to follow it." ;;
          esac
          echo "said=$said" >> "$GITHUB_OUTPUT"
          echo "$said" >> "$GITHUB_STEP_SUMMARY"
          exit "$status"
      - name: Report the result on the pull request
        if: always() && steps.reviewed.outputs.number != '' && steps.apply.outputs.said != ''
        env:
          GH_TOKEN: ${{ github.token }}
          NUMBER: ${{ steps.reviewed.outputs.number }}
          SAID: ${{ steps.apply.outputs.said }}
          RUN: ${{ github.server_url }}/${{ github.repository }}/actions/runs/${{ github.run_id }}
        run: gh pr comment "$NUMBER" --body "$SAID See $RUN"

  drift:
    if: github.event_name == 'schedule'
    runs-on: ubuntu-latest
    permissions:
      contents: read
      id-token: write
      issues: write
    env:
      BERTH_TOKEN: ${{ secrets.BERTH_PLAN_TOKEN }}
    steps:
      - uses: actions/checkout@v5
      - uses: actions/setup-go@v6
        with: { go-version: "1.27", cache-dependency-path: .berth-version }
      - name: Install berth
        run: GOTOOLCHAIN=auto go install "github.com/berthdev/berth/cmd/berth@$(cat .berth-version)"
      - name: Log in
        run: test -n "$BERTH_TOKEN" || berth login --oidc
      - name: Compare
        id: drift
        run: |
          status=0
          berth -C "$BERTH_DIR" plan --detailed-exitcode --format markdown > drift.md || status=$?
          case $status in
            0) echo "found=no" >> "$GITHUB_OUTPUT" ;;
            2 | 4 | 6) echo "found=yes" >> "$GITHUB_OUTPUT" ;;
            *) exit "$status" ;;
          esac
      - name: Open, update or close the issue
        env:
          GH_TOKEN: ${{ github.token }}
          FOUND: ${{ steps.drift.outputs.found }}
        run: |
          issue=$(gh issue list --label berth-drift --state open --limit 1 --json number --jq '.[0].number // empty')
          if [ "$FOUND" = no ]; then
            [ -z "$issue" ] || gh issue close "$issue" --comment "The cluster matches the configuration again."
          elif [ -n "$issue" ]; then
            gh issue edit "$issue" --body-file drift.md
          else
            gh label create berth-drift --force --description "The cluster differs from the configuration"
            gh issue create --title "The cluster differs from the configuration" --label berth-drift --body-file drift.md
          fi
