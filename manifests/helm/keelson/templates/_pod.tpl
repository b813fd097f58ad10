{{- /*
Copyright 2026 The keelson Authors
SPDX-License-Identifier: Apache-2.0
*/ -}}

{{- /* The Secrets of a Pod, by their folders in /etc/keelson, as YAML. */ -}}
{{- define "keelson.secrets" -}}
{{- range list "server" "peer" "client" }}
{{ . }}: {{ include "keelson.secret" (list $ .) | quote }}
{{- end }}
s3: {{ .Values.snapshots.s3.credentialsSecret | quote }}
s3-ca: {{ .Values.snapshots.s3.caSecret | quote }}
{{- end -}}

{{- /* What the Pods of the members and of the Jobs have in common. It ends with the list of volumes. */ -}}
{{- define "keelson.pod" -}}
automountServiceAccountToken: false
{{- /* A Service called etcd would set variables that begin with ETCD_. */}}
enableServiceLinks: false
securityContext:
  runAsNonRoot: true
  seccompProfile: {type: RuntimeDefault}
  fsGroupChangePolicy: OnRootMismatch
  {{- range $field, $value := .Values.podSecurityContext }}
  {{- if $value }}
  {{ $field }}: {{ toJson $value }}
  {{- end }}
  {{- end }}
{{- with .Values.image.pullSecrets }}
imagePullSecrets:
{{- range . }}
- name: {{ quote . }}
{{- end }}
{{- end }}
{{- range $field, $value := pick .Values "nodeSelector" "tolerations" "priorityClassName" "serviceAccountName" }}
{{- if $value }}
{{ $field }}: {{ toJson $value }}
{{- end }}
{{- end }}
volumes:
- name: tmp
  emptyDir: {}
{{- range $folder, $secret := include "keelson.secrets" . | fromYaml }}
{{- if $secret }}
- name: {{ $folder }}
  secret: {secretName: {{ quote $secret }}, defaultMode: 288} # 0440
{{- end }}
{{- end }}
{{- with .Values.snapshots.existingClaim }}
- name: snapshots
  persistentVolumeClaim: {claimName: {{ quote . }}}
{{- end }}
{{- end -}}

{{- /* What their containers have in common. */ -}}
{{- define "keelson.container" -}}
{{- with .Values.image -}}
image: "{{ .repository }}:{{ .tag | default $.Chart.AppVersion }}{{ with .digest }}@{{ . }}{{ end }}"
imagePullPolicy: {{ .pullPolicy }}
{{- end }}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}
terminationMessagePolicy: FallbackToLogsOnError
resources: {{ toJson .Values.resources }}
env:
- name: POD_NAME
  valueFrom: {fieldRef: {fieldPath: metadata.name}}
{{- /* For etcdctl and keelsonctl in "kubectl exec". */}}
- name: ETCDCTL_ENDPOINTS
  value: {{ include "keelson.scheme" . }}://$(POD_NAME).{{ include "keelson.domain" . }}:2379
{{- if include "keelson.secret" (list . "client") }}
- {name: ETCDCTL_CACERT, value: /etc/keelson/client/ca.crt}
- {name: ETCDCTL_CERT, value: /etc/keelson/client/tls.crt}
- {name: ETCDCTL_KEY, value: /etc/keelson/client/tls.key}
{{- end }}
{{- /* The kubelet mounts the PVC first, so a missing directory has no backups. Older images would reject the flag. */}}
{{- if .Values.snapshots.existingClaim }}
- {name: ETCD_SNAPSHOT_CREATE_DIR, value: "true"}
{{- end }}
{{- range .Values.env }}
- {{ toJson . }}
{{- end }}
volumeMounts:
- {name: data, mountPath: /var/lib/etcd}
- {name: tmp, mountPath: /tmp}
{{- range $folder, $secret := include "keelson.secrets" . | fromYaml }}
{{- if $secret }}
- {name: {{ $folder }}, mountPath: /etc/keelson/{{ $folder }}, readOnly: true}
{{- end }}
{{- end }}
{{- if .Values.snapshots.existingClaim }}
- {name: snapshots, mountPath: /var/lib/snapshots}
{{- end }}
{{- end -}}
