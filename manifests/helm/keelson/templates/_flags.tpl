{{- /*
Copyright 2026 The keelson Authors
SPDX-License-Identifier: Apache-2.0
*/ -}}

{{- /* Takes a size such as 2Gi or 2GiB. */ -}}
{{- define "keelson.bytes" -}}
{{- $units := dict "K" 1024 "M" 1048576 "G" 1073741824 "T" 1099511627776 -}}
{{- mul (regexFind "^[0-9]+" .) (get $units (regexFind "[KMGT]" .)) -}}
{{- end -}}

{{- /* The flags that the chart sets, as a list in YAML. They are the same at each start of a member. */ -}}
{{- define "keelson.flags" -}}
{{- $name := include "keelson.name" . -}}
{{- $scheme := include "keelson.scheme" . -}}
{{- $members := list -}}
{{- range until (int .Values.replicas) -}}
{{- $pod := printf "%s-%d" $name . -}}
{{- $members = append $members (printf "%s=%s" $pod (include "keelson.peerURL" (list $ $pod))) -}}
{{- end -}}
- --auto-join
- --name=$(POD_NAME)
- --data-dir=/var/lib/etcd/{{ .Values.dataFolder }}
- --initial-cluster={{ join "," $members }}
- --initial-advertise-peer-urls={{ include "keelson.peerURL" (list . "$(POD_NAME)") }}
- --advertise-client-urls={{ $scheme }}://$(POD_NAME).{{ include "keelson.domain" . }}:2379
- --listen-client-urls={{ $scheme }}://0.0.0.0:2379
- --listen-peer-urls={{ $scheme }}://0.0.0.0:2380
- --listen-metrics-urls=http://0.0.0.0:2381
- --quota-backend-bytes={{ include "keelson.bytes" .Values.quota }}
{{- $limits := list }}
{{- range $consumer, $size := .Values.quotaLimits }}
{{- if $size }}
{{- $limits = append $limits (printf "%s=%sB" $consumer (trimSuffix "B" $size)) }}
{{- end }}
{{- end }}
{{- with $limits }}
- {{ printf "--quota-limits=%s" (join "," .) | quote }}
{{- end }}
{{- with .Values.autoCompactionRetention }}
- --auto-compaction-retention={{ . }}
{{- end }}
{{- if ne .Values.tls.source "none" }}
- --cert-file=/etc/keelson/server/tls.crt
- --key-file=/etc/keelson/server/tls.key
- --trusted-ca-file=/etc/keelson/server/ca.crt
- --client-cert-auth
- --peer-cert-file=/etc/keelson/peer/tls.crt
- --peer-key-file=/etc/keelson/peer/tls.key
- --peer-trusted-ca-file=/etc/keelson/peer/ca.crt
- --peer-client-cert-auth
{{- /*
DNS learns a Pod's new address late, so a member is known by the name in its certificate and not by its address. All
members share the certificate. That of a client lacks the name, even if it has the same authority.
*/}}
- --peer-skip-client-san-verification
- --peer-cert-allowed-hostname={{ $name }}-0.{{ include "keelson.domain" . }}
{{- end }}
{{- with .Values.snapshots }}
{{- if .schedule }}
- {{ printf "--snapshot-schedule=%s" .schedule | quote }}
{{- with .retention }}
- {{ printf "--snapshot-retention=%s" . | quote }}
{{- end }}
{{- with .encryptTo }}
- {{ printf "--snapshot-encrypt-to=%s" (join "," .) | quote }}
{{- end }}
{{- with .logInterval }}
- {{ printf "--snapshot-log-interval=%s" . | quote }}
{{- end }}
{{- with .logRetention }}
- {{ printf "--snapshot-log-retention=%s" . | quote }}
{{- end }}
{{- if .existingClaim }}
- --snapshot-dir=/var/lib/snapshots/{{ include "keelson.snapshotFolder" $ }}
{{- else }}
- --snapshot-s3-bucket={{ .s3.bucket }}
- --snapshot-s3-folder={{ include "keelson.snapshotFolder" $ }}
{{- include "keelson.s3Flags" (list .s3 "--snapshot-s3") }}
{{- with .s3.sse }}
- --snapshot-s3-sse={{ . }}
{{- end }}
{{- with .s3.kmsKeyId }}
- {{ printf "--snapshot-s3-sse-kms-key-id=%s" . | quote }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}
{{- end -}}

{{- /* Takes the values of S3 and the prefix of the flags, which differs between keelson and keelsonctl. */ -}}
{{- define "keelson.s3Flags" -}}
{{- $s3 := first . -}}
{{- $prefix := last . -}}
{{- range $flag, $value := dict "endpoint" $s3.endpoint "region" $s3.region "bucket-lookup-type" $s3.bucketLookupType "role" $s3.role "role-endpoint" $s3.roleEndpoint }}
{{- if $value }}
- {{ printf "%s-%s=%s" $prefix $flag $value | quote }}
{{- end }}
{{- end }}
{{- if $s3.credentialsSecret }}
- {{ $prefix }}-credentials-file=/etc/keelson/s3/credentials
{{- end }}
{{- if $s3.caSecret }}
- {{ $prefix }}-ca-file=/etc/keelson/s3-ca/ca.crt
{{- end }}
{{- end -}}
