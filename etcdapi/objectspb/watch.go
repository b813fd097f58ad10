// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package objectspb

// MaskSecretsHeader asks a member to mask the Secrets in the events of a Watch stream, as for
// VersionsRequest.MaskSecrets. etcd ignores the header.
const MaskSecretsHeader = "keelson-mask-secrets"
