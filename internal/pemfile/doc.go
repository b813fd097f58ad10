// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

// Package pemfile reads certificates, keys and revocation lists in PEM form.
//
// Package encoding/pem skips every block that it can't read. A CA bundle or a file of revocation lists then loses a
// part without a word. This package reads a file whole, or returns an error.
//
// Invariants held here:
//
//   - These forms give the same blocks as a clean file: byte order marks, UTF-16 with such a mark, any line ends,
//     indentation, and blocks without a line end between them. A file that mixes encodings is an error.
//   - Text between blocks is ignored, and so is a line that begins with #. The remains of a block are an error.
//   - No error contains text of the file, which may be a private key.
package pemfile
