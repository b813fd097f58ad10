# Copyright 2026 The keelson Authors
# SPDX-License-Identifier: Apache-2.0
#
# What keelson needs beyond the Pod that kubeadm writes for etcd: a file for /etc/kubernetes/patches on each control plane node.
# kubeadm join and kubeadm upgrade need --patches=/etc/kubernetes/patches.
spec:
  containers:
  - name: etcd
    resources:
      requests:
        memory: 512Mi # all keys are in memory
    startupProbe:
      failureThreshold: 540 # 90 minutes, to receive 8 GB on a slow volume, or to convert an etcd's data
    securityContext:
      allowPrivilegeEscalation: false
      readOnlyRootFilesystem: true
    volumeMounts:
    - name: tmp # for keelsonctl in "kubectl exec"
      mountPath: /tmp
  volumes:
  - name: tmp
    emptyDir: {}
