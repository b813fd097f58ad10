# Copyright 2026 The keelson Authors
# SPDX-License-Identifier: Apache-2.0

apiVersion: apiserver.config.k8s.io/v1alpha1
kind: StorageCompressionConfiguration
compressionResources:
- resources: [secrets, "*.*"]
  algorithm: Deflate
  minSize: 64
