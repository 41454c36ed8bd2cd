name: ci

on:
  pull_request:
  push:
    branches: [main]

permissions:
  contents: read

concurrency:
  group: ci-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  test:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    # The tests install Debian's packages and build images from them. They create network namespaces and run
    # containers, whose overlay file systems need directories that are not on an overlay themselves.
    container:
      image: golang:1.27-bookworm
      options: --privileged --init --cgroupns=host --shm-size=2g # Chromium needs more than the default of 64 MB
      volumes:
        - /tmp
        - /lib/modules:/lib/modules:ro # nodes load br_netfilter; the kernel loads the other modules itself
        - /usr/local/lib/android:/unused
    steps:
      - name: Free disk space, because a runner guarantees only 14 GB
        run: rm -rf /unused/*
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # the upgrade test builds the newest release from the history
          persist-credentials: false
      - uses: actions/setup-node@v6
        with:
          node-version: 26
      - run: .ci/run

  # The next two jobs run the commands of the README as a newcomer would. With CI=true, a skipped test would fail them.
  debian:
    runs-on: ubuntu-24.04
    timeout-minutes: 45
    container:
      image: golang:trixie
      options: --privileged --init --cgroupns=host
      volumes:
        - /tmp
        - /lib/modules:/lib/modules:ro
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - run: env -u CI BERTH_DEV_DIR=/tmp/berth-dev make demo test

  ubuntu:
    runs-on: ubuntu-24.04
    timeout-minutes: 45
    strategy:
      fail-fast: false
      matrix:
        command: [sudo make demo test, env -u CI make demo test]
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version: stable
          check-latest: true
          cache: false
      - run: ${{ matrix.command }}

  vulncheck:
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version: stable
          check-latest: true
          cache: false
      - run: make vulncheck

  # In the repository's settings, the source of Pages must be "GitHub Actions".
  site:
    if: github.ref == 'refs/heads/main'
    needs: [test] # it checks the links and the search of the site
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    permissions:
      contents: read
      pages: write
      id-token: write
    environment:
      name: github-pages
      url: ${{ steps.deploy.outputs.page_url }}
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-node@v6
        with:
          node-version: 26
      - id: pages
        uses: actions/configure-pages@v5
      - run: make site
        env:
          SITE_BASE: ${{ steps.pages.outputs.base_path }}/
      - uses: actions/upload-pages-artifact@v4
        with:
          path: .cache/site/html
      - id: deploy
        uses: actions/deploy-pages@v4

  release:
    if: github.ref == 'refs/heads/main'
    needs: [test, debian, ubuntu, vulncheck]
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    permissions:
      contents: write
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # with the tags
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version: stable
          check-latest: true
          cache: false
      - run: .ci/publish
        env:
          GH_TOKEN: ${{ github.token }}
