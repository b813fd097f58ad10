# Copyright 2026 The keelson Authors
# SPDX-License-Identifier: Apache-2.0
apiVersion: v2
name: keelson
description: An etcd v3 server for Kubernetes control planes, whose members heal by themselves
type: application
version: 0.8.0
appVersion: 3.7.5-keelson.0.8.0
kubeVersion: '>=1.27.0-0'
keywords: [etcd, kamaji, vcluster]
