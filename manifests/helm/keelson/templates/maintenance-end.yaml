{{- /*
Copyright 2026 The keelson Authors
SPDX-License-Identifier: Apache-2.0

The finished Pod of a task keeps its log, but also keeps its PVC from being deleted. So it goes when the members start.
Helm deletes a hook only to make room for another of its name: this one, which needs no Pod to succeed.
*/ -}}
{{- $job := lookup "batch/v1" "Job" .Release.Namespace (printf "%s-maintenance" (include "keelson.name" .)) -}}
{{- if and $job (not .Values.maintenance.task) -}}
apiVersion: batch/v1
kind: Job
metadata:
  {{- include "keelson.metadata" (list . "-maintenance") | nindent 2 }}
  annotations:
    helm.sh/hook: pre-install,pre-upgrade
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  completions: 0
  template:
    spec:
      {{- include "keelson.pod" . | nindent 6 }}
      - name: data
        emptyDir: {}
      restartPolicy: Never
      containers:
      - name: keelsonctl
        command: [keelsonctl, --help]
        {{- include "keelson.container" . | nindent 8 }}
{{- end }}
