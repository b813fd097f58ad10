# Copyright 2026 The keelson Authors
# SPDX-License-Identifier: Apache-2.0

# Helm writes its record once more for a hook.
apiVersion: v1
kind: ConfigMap
metadata:
  name: hook
  annotations: {helm.sh/hook: "pre-upgrade,pre-delete", helm.sh/hook-delete-policy: hook-succeeded}
{{- range list "one" "two" }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ . }}
  labels: {name: inn}
data:
  release: "{{ $.Values.release }}"
{{- end }}
