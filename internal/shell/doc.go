// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

// Package shell quotes the words of the commands that both programs print for a person to run.
package shell
