# Copyright 2026 The keelson Authors
# SPDX-License-Identifier: Apache-2.0
#
# A control plane whose etcd is keelson, as a static Pod on each control plane node:
#
#     mkdir -p /etc/kubernetes/patches && cp patches/* /etc/kubernetes/patches/
#     kubeadm init --config local.yaml
apiVersion: kubeadm.k8s.io/v1beta4
kind: InitConfiguration
patches:
  directory: /etc/kubernetes/patches
---
apiVersion: kubeadm.k8s.io/v1beta4
kind: ClusterConfiguration
etcd:
  local:
    # kubeadm adds /etcd and the tag.
    imageRepository: registry.example.com/keelson
    # kubeadm upgrade needs a semantic version here, and never goes back to a lower one.
    imageTag: 3.7.5-keelson.0.8.0
    extraArgs:
    - name: history-retention # the default, and Events, which Kubernetes forgets after an hour
      value: 24h,1GiB,leases=0
