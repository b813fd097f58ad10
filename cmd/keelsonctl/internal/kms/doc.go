// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

// Package kms decrypts the values that kube-apiserver has encrypted with a KMS v2 provider.
//
// Such a value contains its data key in encrypted form, and many values share one data key. kube-apiserver's own code
// takes the value apart (plugin.go). The provider's plugin decrypts the data key (request.go), and its answers and
// failures are remembered (datakeys.go).
package kms
