name: staging

on:
  push:
    branches: [main]

# Without the queue, running an old job again would cancel a newer one that is waiting.
concurrency: { group: staging, queue: max } # "queue" is newer than actionlint 1.7.12, which reports it as an error

jobs:
  staging:
    runs-on: ubuntu-latest
    environment: staging
    permissions: { contents: write, id-token: write, pull-requests: write }
    steps:
      - uses: actions/checkout@v5
        with: { fetch-depth: 0 }
      - uses: actions/setup-go@v6
        with: { go-version: "1.26.6", cache-dependency-path: .berth-version }
      - run: GOTOOLCHAIN=auto go install "github.com/berthdev/berth/cmd/berth@$(cat .berth-version)"
      - run: ci/login.sh staging deploy
      - run: >-
          berth apply --all stacks --environment staging --var-file environments/staging.hclvars
          --release-into release.json --auto-approve --if-latest origin/main --timeout 30m
      - run: ci/promote.sh ci/github.sh
        env:
          GH_TOKEN: ${{ github.token }}
