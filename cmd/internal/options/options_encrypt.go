// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package options

import "strings"

// securityOptions say how backups are encrypted, and where temporary keys for S3 come from.
func (s *Snapshots) securityOptions() []option {
	s3 := &s.Location.S3
	return []option{
		// It counts as a secret, because people give the private key by mistake.
		{name: "snapshot-encrypt-to", value: growing{&s.Location.EncryptTo}, anyForm: true, secret: true, help: "age public keys, or files of them, separated by commas. Snapshots and the WAL archive are encrypted to all of them. May be repeated."},
		{name: "snapshot-s3-sse", value: value(&s3.SSE, ""), help: "Server-side encryption in S3: 'AES256' or 'aws:kms'; empty: the bucket's default."},
		{name: "snapshot-s3-sse-kms-key-id", value: value(&s3.KMSKeyID, ""), help: "KMS key for 'aws:kms'; empty: the default one."},
		{name: "snapshot-s3-role", value: value(&s3.Role, ""), help: "Source of temporary credentials for an IAM role: 'web-identity', 'container' or 'instance'; empty: none."},
		{name: "snapshot-s3-role-endpoint", value: value(&s3.RoleEndpoint, ""), help: "URL of the service that issues the credentials of --snapshot-s3-role; empty: Amazon's."},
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
