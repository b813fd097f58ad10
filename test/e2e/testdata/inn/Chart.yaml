# Copyright 2026 The keelson Authors
# SPDX-License-Identifier: Apache-2.0

apiVersion: v2
name: inn
version: 1.0.0
