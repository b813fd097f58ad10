{{- /*
Copyright 2026 The keelson Authors
SPDX-License-Identifier: Apache-2.0
*/ -}}
{{- include "keelson.checkValues" . -}}
{{- include "keelson.checkVolumes" . -}}
{{- include "keelson.checkUpgrade" . -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  {{- include "keelson.metadata" (list . "") | nindent 2 }}
  annotations:
    keelson.io/data-folder: {{ quote .Values.dataFolder }}
spec:
  replicas: {{ if .Values.maintenance.task }}0{{ else }}{{ .Values.replicas }}{{ end }}
  serviceName: {{ include "keelson.name" . }}-members
  # No member is ready before most of them run. Updates still go one Pod at a time.
  podManagementPolicy: Parallel
  # Clients get time to come back to a member before the next one stops.
  minReadySeconds: 10
  selector:
    matchLabels:
      {{- include "keelson.selector" . | nindent 6 }}
  template:
    metadata:
      labels:
        {{- include "keelson.labels" . | fromYaml | merge (dict) .Values.podLabels | toYaml | nindent 8 }}
      {{- with .Values.podAnnotations }}
      annotations: {{ toJson . }}
      {{- end }}
    spec:
      {{- include "keelson.pod" . | nindent 6 }}
      terminationGracePeriodSeconds: 60
      affinity:
        {{- with .Values.nodeAffinity }}
        nodeAffinity: {{ toJson . }}
        {{- end }}
        {{- $members := dict "matchLabels" (include "keelson.selector" . | fromYaml) }}
        {{- $term := dict "topologyKey" "kubernetes.io/hostname" "labelSelector" $members }}
        podAntiAffinity:
          {{- if eq .Values.antiAffinity "required" }}
          requiredDuringSchedulingIgnoredDuringExecution:
          {{- list $term | toYaml | nindent 10 }}
          {{- else }}
          preferredDuringSchedulingIgnoredDuringExecution:
          {{- dict "weight" 100 "podAffinityTerm" $term | list | toYaml | nindent 10 }}
          {{- end }}
      {{- $zones := dict "topologyKey" "topology.kubernetes.io/zone" "maxSkew" 1 "whenUnsatisfiable" "ScheduleAnyway" "labelSelector" $members }}
      topologySpreadConstraints:
      {{- .Values.topologySpreadConstraints | default (list $zones) | toYaml | nindent 6 }}
      containers:
      - name: keelson
        command: [keelson]
        args:
        {{- include "keelson.flags" . | nindent 8 }}
        {{- range .Values.extraArgs }}
        - {{ quote . }}
        {{- end }}
        {{- include "keelson.container" . | nindent 8 }}
        ports:
        - {name: client, containerPort: 2379}
        - {name: peer, containerPort: 2380}
        - {name: metrics, containerPort: 2381}
        # /livez needs no quorum: it passes while a member waits or joins. A large store gets an hour to open.
        startupProbe:
          httpGet: {path: /livez, port: metrics}
          periodSeconds: 2
          timeoutSeconds: 5
          failureThreshold: 1800
        livenessProbe:
          httpGet: {path: /livez, port: metrics}
          periodSeconds: 10
          timeoutSeconds: 10
          failureThreshold: 12
        # /readyz fails for a learner, so updates and evictions wait until it votes.
        readinessProbe:
          httpGet: {path: /readyz, port: metrics}
          periodSeconds: 2
          timeoutSeconds: 5
          failureThreshold: 3
  # Kubernetes refuses any change here, so nothing below may depend on the chart's version.
  volumeClaimTemplates:
  - apiVersion: v1
    kind: PersistentVolumeClaim
    metadata:
      name: data
      annotations:
        keelson.io/peer-url: {{ include "keelson.peerURL" (list . "POD") }}
    spec:
      accessModes: [ReadWriteOnce]
      {{- with .Values.persistence.storageClass }}
      storageClassName: {{ quote . }}
      {{- end }}
      resources:
        requests: {storage: {{ .Values.persistence.size }}}
