# A claim without its old volume would take the spare one.
apiVersion: v1
kind: PersistentVolume
metadata: {name: first}
spec: {capacity: {storage: 1Gi}, accessModes: [ReadWriteOnce], storageClassName: shop, persistentVolumeReclaimPolicy: Retain, hostPath: {path: /first}}
---
apiVersion: v1
kind: PersistentVolume
metadata: {name: spare}
spec: {capacity: {storage: 2Gi}, accessModes: [ReadWriteOnce], storageClassName: shop, persistentVolumeReclaimPolicy: Retain, hostPath: {path: /spare}}
