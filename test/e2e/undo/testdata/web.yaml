apiVersion: v1
kind: ConfigMap
metadata: {name: web}
data: {host: db, mode: safe, colour: blue}
---
apiVersion: v1
kind: Secret
metadata: {name: web}
data: {key: Zmlyc3Q=}
---
apiVersion: v1
kind: Service
metadata:
  name: web
  labels: {monitored: "yes"}
spec:
  selector: {app: web}
  ports: [{port: 80}]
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
          image: web:1
          envFrom: [{configMapRef: {name: web}}, {secretRef: {name: web}}, {secretRef: {name: token}}]
