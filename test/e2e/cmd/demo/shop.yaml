# Copyright 2026 The keelson Authors
# SPDX-License-Identifier: Apache-2.0

# The application of the demo. No real cluster is likely to have a namespace of this name, so the tour's
# "kubectl delete" does no harm in a terminal that points to another cluster.
apiVersion: v1
kind: Namespace
metadata:
  name: demo-shop
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: settings
  namespace: demo-shop
data:
  currency: EUR
---
apiVersion: v1
kind: Secret
metadata:
  name: database
  namespace: demo-shop
stringData:
  password: only-a-demo
---
apiVersion: v1
kind: Service
metadata:
  name: web
  namespace: demo-shop
spec:
  selector:
    app: web
  ports:
    - port: 80
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: web
  namespace: demo-shop
spec:
  replicas: 3
  selector:
    matchLabels:
      app: web
  template:
    metadata:
      labels:
        app: web
    spec:
      containers:
        - name: web
          image: nginx
          envFrom:
            - configMapRef:
                name: settings
            - secretRef:
                name: database
