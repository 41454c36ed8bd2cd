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
        part: [1/8, 2/8, 3/8, 4/8, 5/8, 6/8, 7/8, 8/8]
    # The job "test" of ci.yml explains this container.
    container:
      image: golang:1.27-bookworm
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
      - uses: actions/setup-node@v6
        with:
          node-version: 26
      - name: Clone Kutt, which has no package, for the drill of applications
        run: git clone --quiet --bare https://github.com/thedevs-network/kutt /tmp/kutt
      - run: make drills PART=${{ matrix.part }} KUTT_CLONE=/tmp/kutt
