# Copyright 2026 The keelson Authors
# SPDX-License-Identifier: Apache-2.0
#
# A datastore for the tenants of Kamaji. Each tenant's API server connects as a user of its own, by a client certificate. This
# user has access only to the tenant's keys, and can't compact the history. Therefore, the members need these flags:
#
#     --auto-join --client-cert-auth --auto-compaction-retention=5m
#
# Authentication must be on, and the Secrets must have the CA's key and a certificate of the user root:
#
#     etcdctl user add root --no-password
#     etcdctl user grant-role root root
#     etcdctl auth enable
#
# The members need --peer-cert-allowed-cn, or certificates of another CA. Otherwise each tenant's certificate is
# also accepted as a member's, and gives access to the keys of all tenants.
#
# docs/helm.md has this for the Helm chart.
apiVersion: kamaji.clastix.io/v1alpha1
kind: DataStore
metadata:
  name: keelson
spec:
  driver: etcd
  endpoints:
  - 10.0.0.1:2379
  - 10.0.0.2:2379
  - 10.0.0.3:2379
  tlsConfig:
    certificateAuthority:
      certificate:
        secretReference: {namespace: kamaji-system, name: keelson-ca, keyPath: tls.crt}
      privateKey:
        secretReference: {namespace: kamaji-system, name: keelson-ca, keyPath: tls.key}
    clientCertificate:
      certificate:
        secretReference: {namespace: kamaji-system, name: keelson-root, keyPath: tls.crt}
      privateKey:
        secretReference: {namespace: kamaji-system, name: keelson-root, keyPath: tls.key}
