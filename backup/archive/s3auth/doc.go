// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

// Package s3auth gets what a connection to an S3 server needs from outside: the keys, and the certificates that the
// server's is checked against.
//
// The keys come from environment variables, from a file like ~/.aws/credentials, or from the helper that such a file
// names in credential_process. minio-go reads these too, but it cuts a secret at # and ;, quotes lines of the file in
// its errors, and waits for a helper without end. The keys of a Role come from the one service that it names, through
// minio-go. No other setting leads to a metadata service.
//
// Invariants:
//
//   - No error has text of the file or of a helper's output.
//   - Each call ends with its context, and after Limit at the latest. A helper is then killed, with its children.
//   - At most maxBytes are read from a file or a helper.
package s3auth
