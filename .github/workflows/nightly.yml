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
