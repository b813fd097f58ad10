# With attic.yaml, this has an object for each kind of cell in the tables of keelsonctl serve.
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: db}
spec:
  replicas: 2
  selector: {matchLabels: {app: db}}
  template:
    metadata: {labels: {app: db}}
    spec:
      containers: [{name: db, image: registry.example.com/db:1}, {name: exporter, image: registry.example.com/exporter:1}]
  volumeClaimTemplates:
  - metadata: {name: data}
    spec: {storageClassName: slow, accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
---
apiVersion: apps/v1
kind: DaemonSet
metadata: {name: agent}
spec:
  selector:
    matchExpressions: [{key: app, operator: In, values: [agent, spy]}]
  template:
    metadata: {labels: {app: agent}}
    spec:
      nodeSelector: {tier: front}
      containers: [{name: agent, image: registry.example.com/agent:1}]
---
apiVersion: batch/v1
kind: Job
metadata: {name: queue}
spec:
  parallelism: 2
  template:
    spec: {restartPolicy: Never, containers: [{name: job, image: registry.example.com/job:1}]}
---
apiVersion: batch/v1
kind: Job
metadata: {name: late}
spec:
  completions: 3
  activeDeadlineSeconds: 2
  template:
    spec: {restartPolicy: Never, containers: [{name: job, image: registry.example.com/job:1}]}
---
apiVersion: batch/v1
kind: Job
metadata: {name: nothing}
spec:
  completions: 0
  template:
    spec: {restartPolicy: Never, containers: [{name: job, image: registry.example.com/job:1}]}
---
apiVersion: batch/v1
kind: CronJob
metadata: {name: often}
spec:
  schedule: "* * * * *"
  timeZone: Etc/UTC
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      suspend: true
      template:
        spec: {restartPolicy: Never, containers: [{name: job, image: registry.example.com/job:1}]}
---
apiVersion: v1
kind: Service
metadata: {name: door}
spec: {type: LoadBalancer, ports: [{name: web, port: 80}, {name: dns, port: 53, protocol: UDP}]}
---
apiVersion: v1
kind: Service
metadata: {name: far}
spec: {type: ExternalName, externalName: far.example.com}
---
apiVersion: v1
kind: Service
metadata: {name: headless}
spec: {clusterIP: None, selector: {app: db, tier: back}}
---
apiVersion: v1
kind: Service
metadata: {name: side}
spec: {type: NodePort, externalIPs: [192.0.2.7], ports: [{port: 80}]}
