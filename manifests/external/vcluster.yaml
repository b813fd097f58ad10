# Copyright 2026 The keelson Authors
# SPDX-License-Identifier: Apache-2.0
#
# Values for the Helm chart of vCluster. Virtual clusters use the same keys: each needs its own keelson.
# Give its members --auto-join, if there are several. docs/helm.md has this for the Helm chart.
controlPlane:
  backingStore:
    etcd:
      external:
        enabled: true
        endpoint: 10.0.0.1:2379
        tls:
          caFile: /etc/keelson/ca.crt
          certFile: /etc/keelson/tls.crt
          keyFile: /etc/keelson/tls.key
  statefulSet:
    persistence:
      addVolumes:
      - name: keelson
        secret:
          secretName: keelson-client # ca.crt, tls.crt and tls.key
      addVolumeMounts:
      - name: keelson
        mountPath: /etc/keelson
        readOnly: true
