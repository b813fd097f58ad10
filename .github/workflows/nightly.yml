# Copyright 2026 The keelson Authors
# SPDX-License-Identifier: Apache-2.0

# All tests run each night, so that a release is not the first to find a failure in the long ones.
name: nightly

on:
  schedule:
    - cron: "17 2 * * *" # not on the hour, when GitHub delays and drops scheduled runs
  workflow_dispatch:

permissions:
  contents: read

jobs:
  test:
    uses: ./.github/workflows/test.yml
    with:
      tier: all

  make:
    runs-on: ubuntu-24.04
    timeout-minutes: 180
    strategy:
      fail-fast: false
      matrix:
        target: [stress, test-upstream, test-race-cluster, soak, vulncheck, fuzz FUZZTIME=20s]
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - uses: actions/setup-go@b7ad1dad31e06c5925ef5d2fc7ad053ef454303e # v7.0.0
        with:
          go-version: 1.27.x
          check-latest: true
          cache-dependency-path: "**/go.sum"
      - run: sudo apt-get update -qq && sudo apt-get install -y -qq iproute2 nftables strace
      - run: sudo --preserve-env env "PATH=$PATH" make ${{ matrix.target }}
      - name: Pack the results of the suites, and the inputs on which a fuzz target has failed
        if: failure()
        run: |
          sudo chown -R "$USER" .
          git ls-files -z --others bin/upstream/keelson '*/testdata/fuzz/*' | tar -czf failure.tar.gz --null -T -
      - uses: actions/upload-artifact@043fb46d1a93c77aae656e7c1c64a875d1fc6a0a # v7.0.1
        if: failure()
        with:
          name: ${{ matrix.target }}
          path: failure.tar.gz
