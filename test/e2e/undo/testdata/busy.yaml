# The Jobs never complete on a fake node. So each one fails at its deadline, and is then deleted.
apiVersion: batch/v1
kind: CronJob
metadata: {name: report}
spec:
  schedule: "* * * * *"
  failedJobsHistoryLimit: 0
  jobTemplate:
    spec:
      activeDeadlineSeconds: 3
      template:
        spec:
          restartPolicy: Never
          containers: [{name: report, image: "report:1"}]
---
# Without a size, the operator writes only the status.
apiVersion: shared.example.com/v1
kind: Queue
metadata: {name: idle}
spec: {}
