# Compared with web.yaml, this changes a key and the image, removes a key, and adds a ConfigMap.
apiVersion: v1
kind: ConfigMap
metadata: {name: web}
data: {host: staging, colour: blue}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: experiment}
data: {enabled: "yes"}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: web}
spec:
  replicas: 2
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec:
      containers:
        - name: app
          image: web:broken
          envFrom: [{configMapRef: {name: web}}, {secretRef: {name: web}}, {secretRef: {name: token}}]
