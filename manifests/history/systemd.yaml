# Copyright 2026 The keelson Authors
# SPDX-License-Identifier: Apache-2.0
#
# The history service for members that run under systemd: see docs/history-service.md. Set the image and the members'
# endpoints, put a client certificate for the members into the Secret, and apply the files:
#
#     kubectl -n kube-system create secret generic keelson-history --from-file=ca.crt,client.crt,client.key
#     kubectl apply -f rbac.yaml -f systemd.yaml
#
# To turn an option on, uncomment all lines that end with its name:
#
#     SECRETS  serves old Secrets to users with the role keelson-past-secrets
#     KEYS     decrypts with kube-apiserver's EncryptionConfiguration. Set its path under "volumes"
#     KMS      reaches a KMS plugin, and needs KEYS. Set the directory of the plugin's socket in both lines
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: keelson-history
  namespace: kube-system
spec:
  replicas: 1 # the plugin connects only to keelson-history-0
  serviceName: keelson-history
  podManagementPolicy: Parallel # otherwise a Pod that can't start is not replaced when you correct this file
  selector:
    matchLabels:
      app.kubernetes.io/name: keelson-history
  template:
    metadata:
      labels:
        app.kubernetes.io/name: keelson-history
    spec:
      # Never add hostNetwork or a second container, because all users can reach every port of this Pod.
      serviceAccountName: keelson-history
      affinity:
        nodeAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            nodeSelectorTerms:
            - matchExpressions:
              - {key: node-role.kubernetes.io/control-plane, operator: Exists}
      tolerations:
      - key: node-role.kubernetes.io/control-plane
        effect: NoSchedule
      containers:
      - name: serve
        image: registry.example.com/keelson/etcd:3.7.5-keelson.0.8.0
        command:
        - keelsonctl
        - serve
        - --delegate
        - --listen=:8443
        - --publish-certificate
        - --endpoints=https://10.0.0.1:2379,https://10.0.0.2:2379,https://10.0.0.3:2379
        - --cacert=/etcd/ca.crt
        - --cert=/etcd/client.crt
        - --key=/etcd/client.key
        #- --serve-secrets # SECRETS
        #- --encryption-config=/keys/encryption.yaml # KEYS
        env:
        - name: GOMEMLIMIT
          value: 800MiB # keep it below the memory limit
        ports:
        - name: https
          containerPort: 8443
        readinessProbe:
          httpGet:
            scheme: HTTPS
            port: https
            path: /livez
        resources:
          requests:
            cpu: 50m
            memory: 128Mi
          limits:
            memory: 1Gi
        securityContext:
          runAsUser: 0 # only root may read the node's EncryptionConfiguration
          allowPrivilegeEscalation: false
          readOnlyRootFilesystem: true
          capabilities:
            drop: [ALL]
          seccompProfile:
            type: RuntimeDefault
        volumeMounts:
        - {name: etcd, mountPath: /etcd, readOnly: true}
        #- {name: keys, mountPath: /keys/encryption.yaml, readOnly: true} # KEYS
        #- {name: kms, mountPath: /run/kms, readOnly: true} # KMS
      volumes:
      - {name: etcd, secret: {secretName: keelson-history, defaultMode: 0400}}
      #- {name: keys, hostPath: {path: /etc/kubernetes/pki/encryption.yaml, type: File}} # KEYS
      #- {name: kms, hostPath: {path: /run/kms, type: Directory}} # KMS
