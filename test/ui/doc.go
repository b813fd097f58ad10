// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

// Package ui tests the page of keelsonctl ui in headless Chromium, on a real keelson. Without Chromium in PATH, the
// tests are skipped.
//
// The picture of docs/objects.md is made by
//
//	go test ./test/ui -run TestScreenshot -screenshot "$PWD/docs/ui.png"
package ui
