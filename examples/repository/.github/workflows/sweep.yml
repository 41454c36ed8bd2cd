name: sweep

# GitHub does not run close.yml for a pull request that has merge conflicts.
on:
  schedule:
    - cron: "47 4 * * *"

jobs:
  sweep:
    runs-on: ubuntu-latest
    permissions: { contents: read, id-token: write, pull-requests: read }
    steps:
      - uses: actions/checkout@v5
      - uses: actions/setup-go@v6
        with: { go-version: "1.26.6", cache-dependency-path: .berth-version }
      - run: GOTOOLCHAIN=auto go install "github.com/berthdev/berth/cmd/berth@$(cat .berth-version)"
      - run: ci/login.sh staging sweep
      - run: ci/github.sh sweep
        env:
          GH_TOKEN: ${{ github.token }}
