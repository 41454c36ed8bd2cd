name: drills

on:
  schedule:
    - cron: "23 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  drills:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    strategy:
      fail-fast: false
      matrix:
        part: [1/17, 2/17, 3/17, 4/17, 5/17, 6/17, 7/17, 8/17, 9/17, 10/17, 11/17, 12/17, 13/17, 14/17, 15/17, 16/17, 17/17]
    # The job "test" of ci.yml explains this container.
    container:
      image: golang:1.26-bookworm
      options: --privileged --init --cgroupns=host --shm-size=2g
      volumes:
        - /tmp
        - /lib/modules:/lib/modules:ro
        - /usr/local/lib/android:/unused
    steps:
      - name: Free disk space, because a runner guarantees only 14 GB
        run: rm -rf /unused/*
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # some drills build releases from the history
          persist-credentials: false
      - run: git config --system --add safe.directory "$GITHUB_WORKSPACE"
      - run: make drills PART=${{ matrix.part }}
