{{- /*
Copyright 2026 The keelson Authors
SPDX-License-Identifier: Apache-2.0
*/ -}}
{{- if .Values.monitoring.podMonitor -}}
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  {{- include "keelson.metadata" (list . "") | nindent 2 }}
    {{- with .Values.monitoring.labels }}{{ toYaml . | nindent 4 }}{{ end }}
spec:
  selector:
    matchLabels:
      {{- include "keelson.selector" . | nindent 6 }}
  podMetricsEndpoints:
  - port: metrics
    relabelings:
    - {action: replace, targetLabel: job, replacement: {{ include "keelson.job" . }}}
    - {action: replace, targetLabel: instance, sourceLabels: [__meta_kubernetes_pod_name]}
    # etcd's alerts count the members whose labels are equal except for the instance.
    - {action: labeldrop, regex: pod|container|endpoint}
{{- end }}
{{- if .Values.monitoring.alerts }}
{{- /* Each rule is narrowed to this release. Otherwise each release would raise the alerts of all. */}}
{{- $groups := (.Files.Get "rules.yaml" | fromYaml).groups | required "the chart's rules.yaml has no rules: use the chart of a release" }}
{{- range $groups }}
{{- range .rules }}
{{- $_ := set . "expr" (printf "(\n%s\n) and on (job) up{job=%q}" .expr (include "keelson.job" $)) }}
{{- end }}
{{- end }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  {{- include "keelson.metadata" (list . "") | nindent 2 }}
    {{- with .Values.monitoring.labels }}{{ toYaml . | nindent 4 }}{{ end }}
spec:
  groups:
  {{- toYaml $groups | nindent 2 }}
{{- end }}
