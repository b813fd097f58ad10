{{- /*
Copyright 2026 The keelson Authors
SPDX-License-Identifier: Apache-2.0
*/ -}}
{{- if eq .Values.tls.source "cert-manager" -}}
{{- $name := include "keelson.name" . -}}
{{- $values := .Values.tls.certManager -}}
apiVersion: cert-manager.io/v1
kind: Issuer
metadata:
  {{- include "keelson.metadata" (list . "-self-signed") | nindent 2 }}
spec:
  selfSigned: {}
{{- /* The members have an authority of their own, because Kamaji gets the key of the clients' authority. */}}
{{- range empty $values.issuerRef | ternary (list "-peer-ca" "-ca") (list "-peer-ca") }}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  {{- include "keelson.metadata" (list $ .) | nindent 2 }}
spec:
  secretName: {{ $name }}{{ . }}
  commonName: {{ $name }}{{ . }}
  isCA: true
  duration: 87600h0m0s
  # With a new key, a renewed authority would not fit the certificates that are in use.
  privateKey: {algorithm: RSA, size: 3072, rotationPolicy: Never}
  issuerRef: {name: {{ $name }}-self-signed}
---
apiVersion: cert-manager.io/v1
kind: Issuer
metadata:
  {{- include "keelson.metadata" (list $ .) | nindent 2 }}
spec:
  ca: {secretName: {{ $name }}{{ . }}}
{{- end }}
{{- $issuer := $values.issuerRef | default (dict "name" (printf "%s-ca" $name)) }}
{{- $service := printf "%s.%s.svc" $name .Release.Namespace }}
---
# The wildcards fit any number of members, so scaling needs no new certificate.
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  {{- include "keelson.metadata" (list . "-peer") | nindent 2 }}
spec:
  secretName: {{ $name }}-peer
  commonName: {{ $name }}-peer
  dnsNames: ['*.{{ include "keelson.domain" . }}']
  usages: [digital signature, key encipherment, server auth, client auth]
  issuerRef: {name: {{ $name }}-peer-ca}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  {{- include "keelson.metadata" (list . "-server") | nindent 2 }}
spec:
  secretName: {{ $name }}-server
  commonName: {{ $name }}-server
  dnsNames:
  - '*.{{ include "keelson.domain" . }}'
  - {{ $service }}.{{ .Values.clusterDomain }}
  - {{ $service }}
  - {{ trimSuffix ".svc" $service }}
  - {{ $name }}
  - localhost # for kubectl port-forward
  {{- range $values.dnsNames }}
  - {{ quote . }}
  {{- end }}
  ipAddresses: {{ prepend $values.ipAddresses "127.0.0.1" | toJson }}
  usages: [digital signature, key encipherment, server auth, client auth]
  issuerRef: {{ toJson $issuer }}
---
# For the control plane. With authentication on, the common name is the user.
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  {{- include "keelson.metadata" (list . "-client") | nindent 2 }}
spec:
  secretName: {{ $name }}-client
  commonName: root
  usages: [digital signature, key encipherment, client auth]
  issuerRef: {{ toJson $issuer }}
{{- end }}
