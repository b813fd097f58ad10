# Copyright 2026 The keelson Authors
# SPDX-License-Identifier: Apache-2.0

name: test

on:
  push:
    branches: [main]
  pull_request:
  workflow_call:
    inputs:
      tier:
        description: '"all" for all tests'
        type: string
        required: true

permissions:
  contents: read

jobs:
  test:
    runs-on: ubuntu-24.04
    timeout-minutes: ${{ inputs.tier == 'all' && 180 || 60 }}
    strategy:
      fail-fast: false
      matrix:
        target: >-
          ${{ fromJSON(inputs.tier == 'all'
            && '["test-node", "test-guards", "test-unit", "test-processes", "test-bench", "test-e2e"]'
            || '["test", "test-integration", "test-race"]') }}
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
          fetch-depth: 0 # the tests build the previous release, and the linter's guard compares with an earlier commit
      - uses: actions/setup-go@b7ad1dad31e06c5925ef5d2fc7ad053ef454303e # v7.0.0
        with:
          go-version: 1.27.x
          check-latest: true
          cache-dependency-path: "**/go.sum"
      # Tests that mount file systems or make network namespaces need root.
      - run: sudo --preserve-env env "PATH=$PATH" .ci/run ${{ matrix.target }}
