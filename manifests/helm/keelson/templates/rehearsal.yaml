{{- /*
Copyright 2026 The keelson Authors
SPDX-License-Identifier: Apache-2.0
*/ -}}
{{- $snapshots := .Values.snapshots -}}
{{- /* After --reuse-values, the values of an older chart lack this part. */ -}}
{{- with .Values.rehearsal -}}
{{- if and .schedule $snapshots.schedule (or .identitySecret (not $snapshots.encryptTo)) -}}
{{- /* The Pod talks to no member, so it gets none of their certificates. */ -}}
{{- $values := set (omit $.Values "tls") "tls" (dict "source" "none") -}}
{{- $root := dict "Values" $values "Release" $.Release "Chart" $.Chart -}}
{{- /* The name of a CronJob has at most 52 characters. */ -}}
{{- $suffix := trunc (sub 52 (len (include "keelson.name" $)) | int) "-rehearse" -}}
apiVersion: batch/v1
kind: CronJob
metadata:
  {{- include "keelson.metadata" (list $ $suffix) | nindent 2 }}
spec:
  schedule: {{ quote .schedule }}
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      # A second attempt would draw another moment, and its result would hide the failure.
      backoffLimit: 0
      # A run that hangs would hold up all later ones.
      activeDeadlineSeconds: 43200
      template:
        {{- /* The Pod lacks the members' labels, which would put it into the Services. */}}
        spec:
          {{- include "keelson.pod" $root | nindent 10 }}
          - name: data
            emptyDir: {}
          {{- with .identitySecret }}
          - name: identity
            secret: {secretName: {{ quote . }}, defaultMode: 288} # 0440
          {{- end }}
          restartPolicy: Never
          containers:
          - name: keelsonctl
            command: [keelsonctl]
            args:
            - snapshot
            - rehearse
            - {{ include "keelson.backupLocation" $ | quote }}
            - --temp-dir=/var/lib/etcd
            {{- include "keelson.s3Flags" (list $snapshots.s3 "--s3") | indent 12 }}
            {{- if .identitySecret }}
            - --identity=/etc/keelson/identity/identity
            {{- end }}
            {{- include "keelson.container" $root | nindent 12 }}
            {{- if .identitySecret }}
            - {name: identity, mountPath: /etc/keelson/identity, readOnly: true}
            {{- end }}
{{- end }}
{{- end }}
