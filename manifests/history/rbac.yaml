# Copyright 2026 The keelson Authors
# SPDX-License-Identifier: Apache-2.0
#
# The roles of the history service: see docs/history-service.md. Apply this file unchanged, together with kubeadm.yaml
# or systemd.yaml. The first two roles are the same as in ../serve/serve.yaml.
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
# This role adds the old versions of the Secrets that a user may list, if the service runs with --serve-secrets.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: keelson-past-secrets
rules:
- apiGroups: [history.keelson.io]
  resources: [pastsecrets]
  verbs: [get]
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: keelson-history
  namespace: kube-system
---
# The server asks who a user is, what the user may read, and which namespaces exist.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: keelson-history-server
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
  name: keelson-history-server
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: keelson-history-server
subjects:
- kind: ServiceAccount
  name: keelson-history
  namespace: kube-system
---
# It reads the CA of the users' certificates.
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: keelson-history-server
  namespace: kube-system
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: extension-apiserver-authentication-reader
subjects:
- kind: ServiceAccount
  name: keelson-history
  namespace: kube-system
---
# The service writes its certificate here, and the plugin verifies the service with it before it sends a credential.
apiVersion: v1
kind: ConfigMap
metadata:
  name: keelson-history
  namespace: kube-system
---
# The service can write nothing but that ConfigMap.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: keelson-history-publisher
  namespace: kube-system
rules:
- apiGroups: [""]
  resources: [configmaps]
  resourceNames: [keelson-history]
  verbs: [patch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: keelson-history-publisher
  namespace: kube-system
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: keelson-history-publisher
subjects:
- kind: ServiceAccount
  name: keelson-history
  namespace: kube-system
---
# Every user may connect to the service, which then checks that user's roles. Never remove the resourceNames: a
# port-forward to another Pod in kube-system would open the local ports of the control plane.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: keelson-history-client
  namespace: kube-system
rules:
- apiGroups: [""]
  resources: [configmaps]
  resourceNames: [keelson-history]
  verbs: [get]
- apiGroups: [""]
  resources: [pods/portforward]
  resourceNames: [keelson-history-0]
  verbs: [get, create]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: keelson-history-client
  namespace: kube-system
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: keelson-history-client
subjects:
- apiGroup: rbac.authorization.k8s.io
  kind: Group
  name: system:authenticated
