{{- define "metadata" }}{name: {{ .Release.Name }}, labels: {{ toJson .Values.labels }}}{{ end }}
{{- $old := lookup "v1" "Secret" .Release.Namespace .Release.Name }}
# As in many charts, an installation generates the password, and an upgrade keeps it.
apiVersion: v1
kind: Secret
metadata: {{ template "metadata" . }}
data:
  password: {{ dig "data" "password" (randAlphaNum 16 | b64enc) $old | quote }}
---
apiVersion: apps/v1
kind: Deployment
metadata: {{ template "metadata" . }}
spec:
  replicas: 1
  selector: {matchLabels: {app: {{ .Release.Name }}}}
  template:
    metadata: {labels: {app: {{ .Release.Name }}}}
    spec:
      containers:
        - name: app
          image: {{ .Values.image }}
          envFrom:
            - secretRef: {name: {{ .Release.Name }}}
            {{- if .Values.settings }}
            - configMapRef: {name: {{ .Release.Name }}}
            {{- end }}
      {{- if .Values.disk }}
      volumes: [{name: data, persistentVolumeClaim: {claimName: {{ .Release.Name }}}}]
      {{- end }}
{{- if .Values.disk }}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {{ template "metadata" . }}
spec:
  storageClassName: retain
  accessModes: [ReadWriteOnce]
  resources: {requests: {storage: 1Gi}}
{{- end }}
{{- if .Values.settings }}
---
apiVersion: v1
kind: ConfigMap
metadata: {{ template "metadata" . }}
data: {mode: {{ .Values.mode }}}
---
apiVersion: v1
kind: Service
metadata: {{ template "metadata" . }}
spec:
  selector: {app: {{ .Release.Name }}}
  ports: [{port: 80}]
{{- end }}
