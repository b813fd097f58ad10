// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package agekey

import "filippo.io/age"

// Generate returns a key of the kind that most users have. age prefers its post-quantum keys, but the age-keygen of
// Linux distributions makes X25519 keys.
func Generate() (*age.X25519Identity, error) {
	return age.GenerateX25519Identity() //nolint:staticcheck // see above
}
