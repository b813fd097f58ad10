// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package options

import "strings"

// securityOptions say how backups are encrypted, and where temporary keys for S3 come from.
func (s *Snapshots) securityOptions() []option {
	s3 := &s.Location.S3
	return []option{
		// It counts as a secret, because people give the private key by mistake.
		{name: "snapshot-encrypt-to", value: growing{&s.Location.EncryptTo}, anyForm: true, secret: true, help: "Encrypt snapshots and the WAL archive to all of these age public keys. Takes keys, or files that contain keys, separated by commas. May be repeated."},
		{name: "snapshot-s3-sse", value: value(&s3.SSE, ""), help: "Server-side encryption in S3: 'AES256' or 'aws:kms'. If empty, the bucket's default applies."},
		{name: "snapshot-s3-sse-kms-key-id", value: value(&s3.KMSKeyID, ""), help: "KMS key for 'aws:kms'. If empty, the default key is used."},
		{name: "snapshot-s3-role", value: value(&s3.Role, ""), help: "Source of temporary credentials for an IAM role: 'web-identity', 'container' or 'instance'. If empty, no role is used."},
		{name: "snapshot-s3-role-endpoint", value: value(&s3.RoleEndpoint, ""), help: "URL of the service that issues the credentials for --snapshot-s3-role. If empty, Amazon's service is used."},
	}
}

// growing is a list with commas to which each Set adds, as the flag -r of age does.
type growing struct{ to *string }

func (v growing) String() string {
	if v.to == nil {
		return ""
	}
	return *v.to
}

func (v growing) Set(text string) error {
	if *v.to != "" {
		text = *v.to + "," + text
	}
	*v.to = strings.TrimSpace(text)
	return nil
}

func (v growing) Get() any { return *v.to }
