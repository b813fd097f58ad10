// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package server

import (
	"testing"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"keelson.io/keelson/server/options"
)

func TestSmallBudgetIsLogged(t *testing.T) {
	for budget, want := range map[int64]int{options.MinBudget - 1: 1, options.MinBudget: 0} {
		core, logs := observer.New(zap.WarnLevel)
		c := &config{Config: &options.Config{MemoryBudget: budget}}
		c.divideMemory(zap.New(core))
		if logs.Len() != want {
			t.Errorf("a budget of %d bytes: %d warnings, want %d", budget, logs.Len(), want)
		}
	}
}
