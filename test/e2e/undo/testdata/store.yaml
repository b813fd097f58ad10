apiVersion: v1
kind: Secret
metadata:
  name: store
  annotations: {example.com/generate: password}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: store}
spec:
  storageClassName: retain
  accessModes: [ReadWriteOnce]
  resources: {requests: {storage: 1Gi}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: store}
spec:
  replicas: 1
  selector: {matchLabels: {app: store}}
  template:
    metadata: {labels: {app: store}}
    spec:
      containers:
        - name: app
          image: store:1
          envFrom: [{secretRef: {name: store}}]
      volumes: [{name: data, persistentVolumeClaim: {claimName: store}}]
