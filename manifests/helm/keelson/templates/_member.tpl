{{- /*
Copyright 2026 The keelson Authors
SPDX-License-Identifier: Apache-2.0
*/ -}}

{{- /* Differs between two upgrades if the second one makes Kubernetes restart the members. */ -}}
{{- define "keelson.rollout" -}}
{{ list (include "keelson.member" . | fromYaml) (include "keelson.updateStrategy" .) | toJson | sha256sum | trunc 16 }}
{{- end -}}

{{- /* After --reuse-values, the values of an older chart lack this one. */ -}}
{{- define "keelson.updateStrategy" -}}
{{ .Values.updateStrategy | default "RollingUpdate" }}
{{- end -}}

{{- /* The template of the members' Pods. */ -}}
{{- define "keelson.member" -}}
metadata:
  labels:
    {{- include "keelson.labels" . | fromYaml | merge (dict) .Values.podLabels | toYaml | nindent 4 }}
  {{- with .Values.podAnnotations }}
  annotations: {{ toJson . }}
  {{- end }}
spec:
  {{- include "keelson.pod" . | nindent 2 }}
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
      {{- list $term | toYaml | nindent 6 }}
      {{- else }}
      preferredDuringSchedulingIgnoredDuringExecution:
      {{- dict "weight" 100 "podAffinityTerm" $term | list | toYaml | nindent 6 }}
      {{- end }}
  {{- $zones := dict "topologyKey" "topology.kubernetes.io/zone" "maxSkew" 1 "whenUnsatisfiable" "ScheduleAnyway" "labelSelector" $members }}
  topologySpreadConstraints:
  {{- .Values.topologySpreadConstraints | default (list $zones) | toYaml | nindent 2 }}
  containers:
  - name: keelson
    command: [keelson]
    args:
    {{- include "keelson.flags" . | nindent 4 }}
    {{- /* It keeps Events, too. A member does not start with both the flag and its variable. */}}
    {{- if not (list .Values.extraArgs .Values.env | toJson | lower | regexMatch "history.retention") }}
    - --history-retention=24h,1GiB,leases=0
    {{- end }}
    {{- range .Values.extraArgs }}
    - {{ quote . }}
    {{- end }}
    {{- include "keelson.container" . | nindent 4 }}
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
{{- end -}}
