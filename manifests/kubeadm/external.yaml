# Copyright 2026 The keelson Authors
# SPDX-License-Identifier: Apache-2.0
#
# A control plane whose etcd is a keelson cluster on other machines:
#
#     kubeadm init --config external.yaml
#
# kubeadm does not manage these members. Give them --auto-join, as ../systemd/default does: a member that has lost its
# data then joins again by itself.
apiVersion: kubeadm.k8s.io/v1beta4
kind: ClusterConfiguration
etcd:
  external:
    endpoints:
    - https://10.0.0.1:2379
    - https://10.0.0.2:2379
    - https://10.0.0.3:2379
    # On each control plane node before kubeadm init and kubeadm join.
    caFile: /etc/kubernetes/pki/etcd/ca.crt
    certFile: /etc/kubernetes/pki/apiserver-etcd-client.crt
    keyFile: /etc/kubernetes/pki/apiserver-etcd-client.key
