name: close

on:
  pull_request:
    types: [closed]

concurrency: pr-${{ github.event.pull_request.number }}

env:
  NUMBER: ${{ github.event.pull_request.number }}

jobs:
  close:
    runs-on: ubuntu-latest
    permissions: { contents: read, id-token: write }
    steps:
      - uses: actions/checkout@v5
        with: { ref: main } # the branch may be gone
      - uses: actions/setup-go@v6
        with: { go-version: "1.26.6", cache-dependency-path: .berth-version }
      - run: GOTOOLCHAIN=auto go install "github.com/berthdev/berth/cmd/berth@$(cat .berth-version)"
      - run: ci/login.sh staging preview
      - run: berth destroy --environment "pr-$NUMBER" --destroy-data --auto-approve
