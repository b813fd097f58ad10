# Copyright 2026 The keelson Authors
# SPDX-License-Identifier: Apache-2.0
#
# The history service for members that run in kubeadm's Pods: see docs/history-service.md. Set the image, and run:
#
#     kubectl apply -f rbac.yaml -f kubeadm.yaml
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
        - --endpoints=https://$(NODE):2379 # the member of this node; an IPv6 address needs brackets
        - --cacert=/etcd/ca.crt
        - --cert=/etcd/client.crt
        - --key=/etcd/client.key
        #- --serve-secrets # SECRETS
        #- --encryption-config=/keys/encryption.yaml # KEYS
        env:
        - name: GOMEMLIMIT
          value: 800MiB # keep it below the memory limit
        - name: NODE
          valueFrom:
            fieldRef:
              fieldPath: status.hostIP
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
          runAsUser: 0 # only root may read kubeadm's key
          allowPrivilegeEscalation: false
          readOnlyRootFilesystem: true
          capabilities:
            drop: [ALL]
          seccompProfile:
            type: RuntimeDefault
        volumeMounts:
        - {name: etcd-ca, mountPath: /etcd/ca.crt, readOnly: true}
        - {name: etcd-cert, mountPath: /etcd/client.crt, readOnly: true}
        - {name: etcd-key, mountPath: /etcd/client.key, readOnly: true}
        #- {name: keys, mountPath: /keys/encryption.yaml, readOnly: true} # KEYS
        #- {name: kms, mountPath: /run/kms, readOnly: true} # KMS
      volumes:
      # Single files, because their directory also has the key of the CA.
      - {name: etcd-ca, hostPath: {path: /etc/kubernetes/pki/etcd/ca.crt, type: File}}
      - {name: etcd-cert, hostPath: {path: /etc/kubernetes/pki/etcd/healthcheck-client.crt, type: File}}
      - {name: etcd-key, hostPath: {path: /etc/kubernetes/pki/etcd/healthcheck-client.key, type: File}}
      #- {name: keys, hostPath: {path: /etc/kubernetes/pki/encryption.yaml, type: File}} # KEYS
      #- {name: kms, hostPath: {path: /run/kms, type: Directory}} # KMS
