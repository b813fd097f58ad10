# Copyright 2026 The keelson Authors
# SPDX-License-Identifier: Apache-2.0
#
# Snapshots and the WAL archive in a directory, for the Pods of kubeadm: another file for /etc/kubernetes/patches on each
# control plane node, see ../kubeadm/patches. Use it or etcd1+json.yaml, which is for S3. With several nodes, first mount
# one shared file system at /var/backups/keelson on all of them. Prefer S3: while an NFS server hangs, the Pod can't start.
- op: add
  path: /spec/containers/0/command/-
  value: --snapshot-schedule=@hourly
- op: add
  path: /spec/containers/0/command/-
  value: --snapshot-log-interval=5s
- op: add
  path: /spec/containers/0/command/-
  value: --snapshot-dir=/var/backups/keelson
- op: add
  path: /spec/containers/0/volumeMounts/-
  # With the propagation, the Pod also sees a file system that is mounted after its start.
  value: {name: backups, mountPath: /var/backups/keelson, mountPropagation: HostToContainer}
- op: add
  path: /spec/volumes/-
  value: {name: backups, hostPath: {path: /var/backups/keelson, type: DirectoryOrCreate}}
