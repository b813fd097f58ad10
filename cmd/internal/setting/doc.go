// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

// Package setting reads the text of a flag or an environment variable as people write it, and keeps secrets out of
// messages about it. Both programs use it.
package setting
