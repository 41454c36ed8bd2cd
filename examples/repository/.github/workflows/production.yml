name: production

on:
  push:
    branches: [main]

concurrency: { group: production, queue: max } # "queue" is newer than actionlint 1.7.12, which reports it as an error

jobs:
  production:
    runs-on: ubuntu-latest
    environment: production
    permissions: { contents: read, id-token: write }
    steps:
      - uses: actions/checkout@v5
        with: { fetch-depth: 0 }
      - uses: actions/setup-go@v6
        with: { go-version: "1.26.6", cache-dependency-path: .berth-version }
      - run: GOTOOLCHAIN=auto go install "github.com/berthdev/berth/cmd/berth@$(cat .berth-version)"
      - run: ci/login.sh production deploy
      - run: >-
          ci/if-promoted.sh
          berth apply --all stacks --environment production --var-file environments/production.hclvars
          --release environments/production.json --auto-approve --if-latest origin/main --timeout 30m
