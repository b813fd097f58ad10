// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

// Command s3 is an S3 server, versitygw, that keeps its objects as files: test/snapshots stores snapshots in it, and
// damages them there.
//
// The package has a separate module, so that versitygw's dependencies are this program's only.
package main
