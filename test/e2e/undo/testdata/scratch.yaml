apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: scratch}
spec:
  storageClassName: delete
  accessModes: [ReadWriteOnce]
  resources: {requests: {storage: 1Gi}}
