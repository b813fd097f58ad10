// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

// Package kmstest serves a KMS v2 plugin for tests, and encrypts values with it as kube-apiserver does.
package kmstest
