{{- /*
Copyright 2026 The keelson Authors
SPDX-License-Identifier: Apache-2.0
*/ -}}
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  {{- include "keelson.metadata" (list . "") | nindent 2 }}
spec:
  # Also of five members: then one more can fail during a drain.
  maxUnavailable: 1
  selector:
    matchLabels:
      {{- include "keelson.selector" . | nindent 6 }}
