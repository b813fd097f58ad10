// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

// Package crc computes the CRC-32C of a text from those of its parts, which need not be read in order, or again.
package crc
