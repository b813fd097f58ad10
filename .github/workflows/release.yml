# Copyright 2026 The keelson Authors
# SPDX-License-Identifier: Apache-2.0

# A tag such as v0.6.0 publishes the release of that version: its files on GitHub, its image beside them.
name: release

on:
  push:
    tags: ["v*"]

permissions:
  contents: read

jobs:
  test:
    uses: ./.github/workflows/test.yml
    with:
      tier: all

  release:
    needs: test
    runs-on: ubuntu-24.04
    permissions:
      contents: write # the release and its files
      packages: write # the image
    env:
      GH_TOKEN: ${{ github.token }}
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - uses: actions/setup-go@b7ad1dad31e06c5925ef5d2fc7ad053ef454303e # v7.0.0
        with:
          go-version: 1.27.x
          check-latest: true
          cache: false # a release is built from its source alone
      - run: make release DOWNLOADS="$GITHUB_SERVER_URL/$GITHUB_REPOSITORY/releases/download/$GITHUB_REF_NAME"
      - name: Check that the tag is keelson's version
        run: ls "dist/keelson-${GITHUB_REF_NAME#v}-linux-amd64.tar.gz"
      - name: Publish the image
        run: |
          file=$(ls dist/etcd-*.oci.tar)
          tag=${file#dist/etcd-}
          owner=${GITHUB_REPOSITORY_OWNER,,}
          skopeo login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<< "$GH_TOKEN"
          skopeo copy --all "oci-archive:$file" "docker://ghcr.io/$owner/etcd:${tag%.oci.tar}"
      - name: Publish the files
        run: find dist -maxdepth 1 -type f -exec gh release create "$GITHUB_REF_NAME" --verify-tag --generate-notes {} +
