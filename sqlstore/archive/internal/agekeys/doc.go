// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

// Package agekeys reads the keys of age (https://age-encryption.org) as people save and type them: with any line ends,
// blanks, quotes, comments and a byte order mark. The parsers of filippo.io/age take only what age-keygen writes, and
// their errors may quote a key.
//
// Invariants:
//
//   - No error has text of its input, which may be a private key.
//   - A line that is not understood is an error. To skip it could drop a recipient.
package agekeys
