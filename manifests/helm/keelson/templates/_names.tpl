{{- /*
Copyright 2026 The keelson Authors
SPDX-License-Identifier: Apache-2.0
*/ -}}

{{- /*
The name of the StatefulSet, and the stem of all other names. With 44 characters, each of them fits into a DNS label. A
name that is too long or no label gets a hash, so that two releases never share a name, or a volume.
*/ -}}
{{- define "keelson.name" -}}
{{- $name := eq .Release.Name .Chart.Name | ternary .Chart.Name (printf "%s-%s" .Release.Name .Chart.Name) -}}
{{- if regexMatch "^[a-z][-a-z0-9]{0,43}$" $name -}}
{{- $name -}}
{{- else -}}
{{- $label := regexReplaceAll "^[^a-z]+" (regexReplaceAll "[^a-z0-9]+" (lower $name) "-") "" -}}
{{- printf "%s-%s" (trunc 35 $label | trimSuffix "-") (sha256sum $name | trunc 8) -}}
{{- end -}}
{{- end -}}

{{- /* The DNS domain in which each Pod has its name. */ -}}
{{- define "keelson.domain" -}}
{{ include "keelson.name" . }}-members.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end -}}

{{- define "keelson.scheme" -}}
{{ eq .Values.tls.source "none" | ternary "http" "https" }}
{{- end -}}

{{- /* Takes the root and the name of a Pod. */ -}}
{{- define "keelson.peerURL" -}}
{{ include "keelson.scheme" (first .) }}://{{ last . }}.{{ include "keelson.domain" (first .) }}:2380
{{- end -}}

{{- /* Takes the root and server, peer or client. Is empty if there is no such Secret. */ -}}
{{- define "keelson.secret" -}}
{{- $tls := (first .).Values.tls -}}
{{- if eq $tls.source "cert-manager" -}}
{{ include "keelson.name" (first .) }}-{{ last . }}
{{- else if eq $tls.source "secrets" -}}
{{ get $tls.secrets (last .) }}
{{- end -}}
{{- end -}}

{{- define "keelson.snapshotFolder" -}}
{{ .Values.snapshots.folder | default (printf "%s/%s" .Release.Namespace (include "keelson.name" .)) }}
{{- end -}}

{{- /* The backup location, as keelsonctl takes it. Is empty if there is none. */ -}}
{{- define "keelson.backupLocation" -}}
{{- if .Values.snapshots.existingClaim -}}
/var/lib/snapshots/{{ include "keelson.snapshotFolder" . }}
{{- else if .Values.snapshots.s3.bucket -}}
s3://{{ .Values.snapshots.s3.bucket }}/{{ include "keelson.snapshotFolder" . }}
{{- end -}}
{{- end -}}

{{- /* The label job of the metrics. etcd's own alerts look for "etcd" in it. */ -}}
{{- define "keelson.job" -}}
etcd/{{ .Release.Namespace }}/{{ include "keelson.name" . }}
{{- end -}}

{{- define "keelson.selector" -}}
app.kubernetes.io/name: {{ .Chart.Name | quote }}
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end -}}

{{- define "keelson.labels" -}}
{{ include "keelson.selector" . }}
app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service | quote }}
{{- end -}}

{{- /* Takes the root and what follows the stem in an object's name. */ -}}
{{- define "keelson.metadata" -}}
name: {{ include "keelson.name" (first .) }}{{ last . }}
namespace: {{ (first .).Release.Namespace | quote }}
labels:
  {{- include "keelson.labels" (first .) | nindent 2 }}
{{- end -}}
