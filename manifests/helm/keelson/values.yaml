# Copyright 2026 The keelson Authors
# SPDX-License-Identifier: Apache-2.0
#
# docs/helm.md is the manual of this chart.

# Members: 1, 3 or 5. You can raise it at any time.
replicas: 3
# To lower replicas, first remove the other members with etcdctl. Then confirm that here, with the same number.
shrunkTo: 0
# RollingUpdate: an upgrade restarts one member after the other. OnDelete: a member changes when you delete its Pod.
updateStrategy: RollingUpdate

image:
  repository: registry.example.com/keelson/etcd # the place to which you have copied the release's image
  tag: "" # empty: the chart's appVersion
  digest: "" # sha256:...
  pullPolicy: IfNotPresent
  pullSecrets: [] # names of Secrets

# The DNS domain of the Kubernetes cluster. It is part of the members' URLs, and can't change later.
clusterDomain: cluster.local

# The volume of each member. These values can't change later: resize the PersistentVolumeClaims themselves.
persistence:
  size: 10Gi # at least four times the quota: there are also the WAL, the object history, and copies for snapshots
  storageClass: "" # empty: the default class

# The size of the store at which writes are refused.
quota: 2Gi
# Hard limits by resource or by prefix, such as {events: 512Mi, /PREFIX/: 1Gi}. docs/helm.md has those of Kamaji.
quotaLimits: {}
# How much history is kept, such as 5m. Set it if the API servers can't compact, as with Kamaji.
autoCompactionRetention: ""

tls:
  # cert-manager, secrets, or none. With none, every Pod that reaches a member can read and change the whole store.
  # A cluster can't change from or to none later.
  source: cert-manager
  certManager:
    # Who signs the certificates of the server and the client: {name: ..., kind: Issuer}. It must fill in ca.crt.
    # WARNING: each client certificate from this CA opens the whole store, and one for the name root does so even
    # with authentication on. A ClusterIssuer gives that to everybody who may create a Certificate in any namespace.
    # Empty: a CA that the chart creates. The members' certificate always has a CA of its own.
    issuerRef: {}
    # More names and addresses by which clients reach the server.
    dnsNames: []
    ipAddresses: []
  # Names of your Secrets, each with tls.crt, tls.key and ca.crt.
  secrets:
    server: ""
    peer: ""
    client: "" # optional: for etcdctl and keelsonctl in the Pods

snapshots:
  # A cron expression, or for example "@every 6h". It needs either s3.bucket or existingClaim.
  schedule: ""
  retention: "" # empty: 24,24h,7d,4w
  logInterval: 5s # how often the newest writes are stored beside the snapshots; empty: never
  logRetention: "" # empty: 48h
  folder: "" # in the bucket or the volume; empty: NAMESPACE/NAME
  existingClaim: "" # a PersistentVolumeClaim that all members can mount: ReadWriteMany
  encryptTo: [] # public keys of age; a restore then needs maintenance.identitySecret
  s3:
    endpoint: ""
    bucket: ""
    region: ""
    bucketLookupType: "" # dns or path
    credentialsSecret: "" # its key "credentials" is like ~/.aws/credentials; empty: the variables in env
    caSecret: "" # its key ca.crt verifies a private server
    role: "" # in place of credentialsSecret: web-identity or container, with serviceAccountName, or instance
    roleEndpoint: "" # the service of the role, if it is not Amazon's
    sse: "" # server-side encryption: AES256 or aws:kms
    kmsKeyId: "" # for aws:kms; empty: the default key

# With snapshots.schedule, a CronJob proves that the backups can be restored. Its node needs room for a restored store.
rehearsal:
  schedule: 17 3 * * * # empty: never. The alerts want one in 48 hours
  # Its key "identity" has private keys of age; no member mounts it. Encrypted backups are not rehearsed without it.
  identitySecret: ""

# An existing ServiceAccount for the Pods, to which the role for S3 is bound.
serviceAccountName: ""

# Objects for the Prometheus Operator.
monitoring:
  podMonitor: false
  alerts: false # needs podMonitor
  labels: {} # by which your Prometheus selects both

# required: one member on each node. preferred: members may share a node, and are then lost together.
antiAffinity: required
nodeAffinity: {}
nodeSelector: {}
tolerations: []
topologySpreadConstraints: [] # empty: over the zones, where possible
priorityClassName: ""

# A limit of memory must cover the largest list: see "Memory" in docs/operations.md. A limit of CPU delays heartbeats: set none.
resources:
  requests: {cpu: 100m, memory: 512Mi}

# On OpenShift, set the three numbers to null.
podSecurityContext:
  runAsUser: 65532
  runAsGroup: 65532
  fsGroup: 65532

podLabels: {}
podAnnotations: {}

# The Service for clients.
service:
  type: ClusterIP
  annotations: {}

# More flags, such as --history-retention=72h,2GiB,leases=0, and variables as in a Pod.
extraArgs: []
env: []

# The data directory in each volume. Each restore needs a new one, so the old data stays.
dataFolder: data

# While a task is set, no member runs, and each "helm upgrade" runs the task on the volume of one member.
maintenance:
  task: "" # recover or restore
  member: 0
  snapshot: "" # for restore: a path or an s3:// URL; empty: the last write in the schedule's backup location
  at: "" # for restore: an earlier point in time, as for --at of keelsonctl; snapshot is then empty or a backup location
  identitySecret: "" # for restore: its key "identity" has private keys of age; no member mounts it
  args: [] # more flags of keelsonctl
