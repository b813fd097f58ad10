# Copyright 2026 The keelson Authors
# SPDX-License-Identifier: Apache-2.0
#
# Snapshots by a Job, for a kubeadm control plane whose store has no schedule of its own: an etcd, or a second place. It
# needs the API server, which the schedule of keelson does not. The Secret has the keys for S3:
#
#     kubectl -n kube-system create secret generic keelson-backup \
#       --from-literal=AWS_ACCESS_KEY_ID=... --from-literal=AWS_SECRET_ACCESS_KEY=...
apiVersion: batch/v1
kind: CronJob
metadata:
  name: keelson-backup
  namespace: kube-system
spec:
  schedule: 0 * * * *
  concurrencyPolicy: Forbid
  startingDeadlineSeconds: 1800
  jobTemplate:
    spec:
      backoffLimit: 2
      template:
        spec:
          restartPolicy: Never
          automountServiceAccountToken: false
          hostNetwork: true # the member of this node
          nodeSelector:
            node-role.kubernetes.io/control-plane: ""
          tolerations:
          - key: node-role.kubernetes.io/control-plane
            effect: NoSchedule
          containers:
          - name: save
            image: registry.example.com/keelson/etcd:3.7.5-keelson.0.8.0
            command:
            - keelsonctl
            - snapshot
            - save
            - s3://backups/production
            - --s3-endpoint=https://s3.eu-central-1.amazonaws.com
            - --s3-region=eu-central-1
            - --keep=24h,7d,4w # removes only snapshots of this cluster; after a restore, remove the old ones by hand
            - --endpoints=https://127.0.0.1:2379
            - --cacert=/etc/kubernetes/pki/etcd/ca.crt
            - --cert=/etc/kubernetes/pki/etcd/healthcheck-client.crt
            - --key=/etc/kubernetes/pki/etcd/healthcheck-client.key
            envFrom:
            - secretRef:
                name: keelson-backup
            volumeMounts:
            - name: etcd-certs
              mountPath: /etc/kubernetes/pki/etcd
              readOnly: true
          volumes:
          - name: etcd-certs
            hostPath:
              path: /etc/kubernetes/pki/etcd
              type: Directory
