# Copyright 2026 The keelson Authors
# SPDX-License-Identifier: Apache-2.0
#
# Snapshots and WAL archiving, for the Pods of kubeadm: another file for /etc/kubernetes/patches on each
# control plane node, see ../kubeadm/patches. Put the credentials file there first. Each cluster needs a prefix of its
# own.
- op: add
  path: /spec/containers/0/command/-
  value: --snapshot-schedule=0 * * * *
- op: add
  path: /spec/containers/0/command/-
  value: --snapshot-log-interval=5s
- op: add
  path: /spec/containers/0/command/-
  value: --snapshot-s3-endpoint=https://s3.eu-central-1.amazonaws.com
- op: add
  path: /spec/containers/0/command/-
  value: --snapshot-s3-region=eu-central-1
- op: add
  path: /spec/containers/0/command/-
  value: --snapshot-s3-bucket=backups
- op: add
  path: /spec/containers/0/command/-
  value: --snapshot-s3-folder=production
- op: add
  path: /spec/containers/0/command/-
  value: --snapshot-s3-credentials-file=/etc/keelson/s3-credentials
- op: add
  path: /spec/containers/0/volumeMounts/-
  value: {name: keelson, mountPath: /etc/keelson, readOnly: true}
- op: add
  path: /spec/volumes/-
  value: {name: keelson, hostPath: {path: /etc/keelson, type: Directory}}
