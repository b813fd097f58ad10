apiVersion: apps/v1
kind: StatefulSet
metadata: {name: db}
spec:
  replicas: 2
  podManagementPolicy: Parallel
  selector: {matchLabels: {app: db}}
  template:
    metadata: {labels: {app: db}}
    spec:
      containers:
        - name: db
          image: db:1
          envFrom: [{secretRef: {name: db}}]
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        storageClassName: retain
        accessModes: [ReadWriteOnce]
        resources: {requests: {storage: 1Gi}}
