// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

// Package agekey makes the keys with which tests encrypt backups.
package agekey
