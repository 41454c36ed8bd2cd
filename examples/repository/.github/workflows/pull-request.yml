name: pull request

on:
  pull_request:

concurrency: pr-${{ github.event.pull_request.number }}

env:
  NUMBER: ${{ github.event.pull_request.number }}

jobs:
  plan:
    runs-on: ubuntu-latest
    permissions: { contents: read, id-token: write, pull-requests: write }
    steps:
      - uses: actions/checkout@v5
        with: { fetch-depth: 0 }
      - uses: actions/setup-go@v6
        with: { go-version: "1.26.6", cache-dependency-path: .berth-version }
      - run: GOTOOLCHAIN=auto go install "github.com/berthdev/berth/cmd/berth@$(cat .berth-version)"
      - run: ci/plan.sh
      - run: ci/github.sh comment
        if: always()
        env:
          GH_TOKEN: ${{ github.token }}

  preview:
    needs: plan
    runs-on: ubuntu-latest
    permissions: { contents: read, id-token: write }
    steps:
      - uses: actions/checkout@v5
        with: { fetch-depth: 0 }
      - uses: actions/setup-go@v6
        with: { go-version: "1.26.6", cache-dependency-path: .berth-version }
      - run: GOTOOLCHAIN=auto go install "github.com/berthdev/berth/cmd/berth@$(cat .berth-version)"
      - run: ci/login.sh staging preview
      - run: >-
          berth apply --all stacks --environment "pr-$NUMBER" --var-file environments/preview.hclvars
          --var "env=pr-$NUMBER" --auto-approve --timeout 30m
      - run: berth output --all --environment "pr-$NUMBER"
