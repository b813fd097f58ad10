# Copyright 2026 The keelson Authors
# SPDX-License-Identifier: Apache-2.0
#
# /etc/rancher/k3s/config.yaml of each server. k3s then starts neither its own etcd nor kine. It ignores these settings as
# long as there is a directory /var/lib/rancher/k3s/server/db/etcd/member/wal: see docs/k3s.md.
datastore-endpoint: https://10.0.0.1:2379,https://10.0.0.2:2379,https://10.0.0.3:2379
datastore-cafile: /etc/keelson/ca.crt
datastore-certfile: /etc/keelson/client.crt
datastore-keyfile: /etc/keelson/client.key
# The same on all servers: it encrypts the cluster's keys in the datastore. For a cluster that exists, take the content of
# /var/lib/rancher/k3s/server/token.
token: REPLACE-WITH-A-LONG-RANDOM-SECRET
