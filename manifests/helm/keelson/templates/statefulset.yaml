{{- /*
Copyright 2026 The keelson Authors
SPDX-License-Identifier: Apache-2.0
*/ -}}
{{- include "keelson.checkValues" . -}}
{{- include "keelson.checkVolumes" . -}}
{{- include "keelson.checkTaskVolume" . -}}
{{- include "keelson.checkRestoreFolder" . -}}
{{- include "keelson.checkStartFolder" . -}}
{{- include "keelson.checkRollout" . -}}
{{- include "keelson.checkStopped" . -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  {{- include "keelson.metadata" (list . "") | nindent 2 }}
  annotations:
    {{- include "keelson.folderRecords" . | nindent 4 }}
    keelson.io/rollout: {{ include "keelson.rollout" . | quote }}
spec:
  replicas: {{ if .Values.maintenance.task }}0{{ else }}{{ .Values.replicas }}{{ end }}
  serviceName: {{ include "keelson.name" . }}-members
  # No member is ready before most of them run.
  podManagementPolicy: Parallel
  updateStrategy:
    type: {{ include "keelson.updateStrategy" . }}
  # Clients get time to come back to a member before the next one stops.
  minReadySeconds: 10
  selector:
    matchLabels:
      {{- include "keelson.selector" . | nindent 6 }}
  template:
    {{- include "keelson.member" . | nindent 4 }}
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
