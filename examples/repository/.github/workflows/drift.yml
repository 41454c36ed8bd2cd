name: drift

on:
  schedule:
    - cron: "17 5 * * *"

jobs:
  drift-production:
    runs-on: ubuntu-latest
    permissions: { contents: read, id-token: write }
    steps:
      - uses: actions/checkout@v5
        with: { fetch-depth: 0 }
      - uses: actions/setup-go@v6
        with: { go-version: "1.26.6", cache-dependency-path: .berth-version }
      - run: GOTOOLCHAIN=auto go install "github.com/berthdev/berth/cmd/berth@$(cat .berth-version)"
      - run: ci/login.sh production drift
      - run: >-
          ci/if-promoted.sh
          berth plan --all stacks --environment production --var-file environments/production.hclvars
          --release environments/production.json --detailed-exitcode

  drift-staging:
    runs-on: ubuntu-latest
    permissions: { contents: read, id-token: write }
    steps:
      - uses: actions/checkout@v5
        with: { fetch-depth: 0 }
      - uses: actions/setup-go@v6
        with: { go-version: "1.26.6", cache-dependency-path: .berth-version }
      - run: GOTOOLCHAIN=auto go install "github.com/berthdev/berth/cmd/berth@$(cat .berth-version)"
      - run: ci/login.sh staging drift
      - run: berth plan --all stacks --environment staging --var-file environments/staging.hclvars --detailed-exitcode
