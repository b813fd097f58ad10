apiVersion: shared.example.com/v1
kind: Queue
metadata: {name: orders}
spec: {size: 2}
