# Copyright 2026 The keelson Authors
# SPDX-License-Identifier: Apache-2.0
#
# The past of the cluster for its users, on a kubeadm control plane: see docs/serve.md. The
# Secret has the certificate for the name under which users reach the Service:
#
#     kubectl -n kube-system create secret tls keelson-past --cert=tls.crt --key=tls.key
#
# Bind this role to users, in a namespace or in the cluster. They then read the past of what they may read at present.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: keelson-past
rules:
- apiGroups: [history.keelson.io]
  resources: [past]
  verbs: [get]
---
# In a ClusterRoleBinding, this role also opens the namespaces that were deleted, whoever had them.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: keelson-past-cluster
rules:
- apiGroups: [history.keelson.io]
  resources: [past, clusterpast]
  verbs: [get]
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: keelson-past
  namespace: kube-system
---
# The server asks who a user is, what the user may read, and which namespaces exist.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: keelson-past-server
rules:
- apiGroups: [authentication.k8s.io]
  resources: [tokenreviews]
  verbs: [create]
- apiGroups: [authorization.k8s.io]
  resources: [subjectaccessreviews]
  verbs: [create]
- apiGroups: [""]
  resources: [namespaces]
  verbs: [list]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: keelson-past-server
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: keelson-past-server
subjects:
- kind: ServiceAccount
  name: keelson-past
  namespace: kube-system
---
# It reads the CA of the users' certificates.
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: keelson-past-server
  namespace: kube-system
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: extension-apiserver-authentication-reader
subjects:
- kind: ServiceAccount
  name: keelson-past
  namespace: kube-system
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: keelson-past
  namespace: kube-system
spec:
  selector:
    matchLabels:
      app.kubernetes.io/name: keelson-past
  template:
    metadata:
      labels:
        app.kubernetes.io/name: keelson-past
    spec:
      serviceAccountName: keelson-past
      nodeSelector:
        node-role.kubernetes.io/control-plane: ""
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
        - --tls-cert-file=/tls/tls.crt
        - --tls-private-key-file=/tls/tls.key
        - --endpoints=https://$(NODE):2379 # the member of this node; an IPv6 address needs brackets
        - --cacert=/etcd/ca.crt
        - --cert=/etcd/client.crt
        - --key=/etcd/client.key
        env:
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
        - {name: tls, mountPath: /tls, readOnly: true}
        - {name: etcd-ca, mountPath: /etcd/ca.crt, readOnly: true}
        - {name: etcd-cert, mountPath: /etcd/client.crt, readOnly: true}
        - {name: etcd-key, mountPath: /etcd/client.key, readOnly: true}
      volumes:
      - name: tls
        secret:
          secretName: keelson-past
      # Single files, because their directory also has the key of the CA.
      - name: etcd-ca
        hostPath: {path: /etc/kubernetes/pki/etcd/ca.crt, type: File}
      - name: etcd-cert
        hostPath: {path: /etc/kubernetes/pki/etcd/healthcheck-client.crt, type: File}
      - name: etcd-key
        hostPath: {path: /etc/kubernetes/pki/etcd/healthcheck-client.key, type: File}
---
# A proxy in front of it must pass TLS through, or users with a certificate can't log in.
apiVersion: v1
kind: Service
metadata:
  name: keelson-past
  namespace: kube-system
spec:
  selector:
    app.kubernetes.io/name: keelson-past
  ports:
  - name: https
    port: 443
    targetPort: https
