apiVersion: v1
kind: Secret
metadata: {name: password}
stringData: {value: hunter2}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: settings}
data: {release: "{{ .Values.release }}"}
---
apiVersion: v1
kind: Service
metadata: {name: db}
spec:
  type: NodePort
  selector: {app: db}
  ports: [{port: 5432}]
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: db}
spec:
  serviceName: db
  selector: {matchLabels: {app: db}}
  template:
    metadata: {labels: {app: db}}
    spec:
      containers:
      - name: db
        image: "registry.example.com/db:{{ .Values.release }}"
        volumeMounts: [{name: data, mountPath: /data}]
  volumeClaimTemplates:
  - metadata: {name: data}
    spec:
      storageClassName: "{{ .Values.class }}"
      accessModes: [ReadWriteOnce]
      resources: {requests: {storage: 1Gi}}
