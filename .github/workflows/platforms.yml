# These jobs type the commands of the README and the tutorial on platforms that the tests can only imitate. They add no
# setup that a user would lack. No release waits for them, and the README's limits list those that have never passed.
name: platforms

on:
  schedule:
    - cron: "41 4 * * 1"
  workflow_dispatch:

permissions:
  contents: read

defaults:
  run:
    shell: bash

jobs:
  ubuntu:
    strategy:
      fail-fast: false
      matrix:
        runner: [ubuntu-24.04, ubuntu-26.04, ubuntu-24.04-arm]
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version: stable
          cache: false
      - run: sudo make demo test

  container:
    runs-on: ubuntu-24.04
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - run: docker run -v "$PWD":/src -w /src golang:latest make demo test

  macos:
    runs-on: macos-latest
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version: stable
          cache: false
      - run: env -u CI make install demo test # With CI=true, a skipped test would fail the job.

  windows:
    runs-on: windows-latest
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version: stable
          cache: false
      - run: go install ./cmd/berth
      - run: berth -C examples/wordcount init
      - run: berth -C examples/wordcount validate
      - run: berth init --name shop --host shop.example && berth validate
        working-directory: cmd/internal/e2e/clusters/testdata/tutorial

  # Each store needs the secrets STORE_URL, STORE_KEY_ID and STORE_SECRET, and a lifecycle rule that deletes old objects.
  # Amazon's bucket must be outside us-east-1. The first job needs no secret, and makes no backup.
  server:
    strategy:
      fail-fast: false
      matrix:
        include:
          - { ubuntu: "26.04", store: "" }
          - { ubuntu: "24.04", store: AMAZON }
          - { ubuntu: "26.04", store: R2 }
          - { ubuntu: "24.04", store: B2 }
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    permissions:
      contents: read
      id-token: write
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version: stable
          cache: false
      - run: sudo make install
      - run: .ci/cloud-machine ${{ matrix.ubuntu }}
      - name: Deploy, back up and restore
        working-directory: cmd/internal/e2e/clusters/testdata/tutorial
        env:
          STORE: ${{ matrix.store }}
          BUCKET: ${{ secrets[format('{0}_URL', matrix.store)] }}
          BACKUP_KEY_ID: ${{ secrets[format('{0}_KEY_ID', matrix.store)] }}
          BACKUP_SECRET: ${{ secrets[format('{0}_SECRET', matrix.store)] }}
        run: |
          if [ -n "$STORE" ]; then
            export BACKUP_URL=${BUCKET:?The repository has no secret ${STORE}_URL}/$GITHUB_RUN_ID-$GITHUB_RUN_ATTEMPT
          fi
          "$GITHUB_WORKSPACE/.ci/whole-site" ops@10.204.9.2 postgresql,mariadb,redis
      - name: Log in with the token of this job
        working-directory: cmd/internal/e2e/clusters/testdata/tutorial
        env:
          GH_TOKEN: ${{ github.token }}
        run: |
          berth init --ci github --auto-approve
          sed -nE 's/^  (BERTH_ADDR|BERTH_PIN|BERTH_OIDC_AUDIENCE): /export \1=/p' "$GITHUB_WORKSPACE"/.github/workflows/berth*.yml >"$RUNNER_TEMP/job.env"
          source "$RUNNER_TEMP/job.env"
          export BERTH_CONFIG=$RUNNER_TEMP/job-login
          berth login --oidc
          berth get pods
