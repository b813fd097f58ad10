// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package server

import (
	"github.com/dustin/go-humanize"
	"github.com/prometheus/procfs"
	"go.uber.org/zap"

	"keelson.io/keelson/server/memory"
	"keelson.io/keelson/server/options"
)

// unknownLimit is assumed if the system does not say how much memory there is.
const unknownLimit = 1 << 30

// divideMemory sets the budget, if it was not given, to 80 % of what the process may take. The rest is for SQLite's
// caches and the program itself. It then divides the budget.
func (c *config) divideMemory(logger *zap.Logger) {
	if c.MemoryBudget == 0 {
		limit, err := ownLimit()
		if err != nil {
			logger.Warn("cannot determine how much memory is available. Set --memory-budget", zap.Error(err))
			limit = unknownLimit
		}
		c.MemoryBudget = int64(limit / 10 * 8)
	}
	if c.MemoryBudget < options.MinBudget {
		logger.Warn("the memory budget is too small for a busy member, so the kernel may kill the process. Give the member at least 80 MiB",
			zap.String("memory-budget", humanize.IBytes(uint64(c.MemoryBudget))))
	}
	c.parts = memory.Divide(c.MemoryBudget)
	if c.MaxRangeBytesInFlight == 0 {
		c.MaxRangeBytesInFlight = c.parts.Reads
	}
	logger.Info("memory budget", zap.String("total", humanize.IBytes(uint64(c.MemoryBudget))),
		zap.String("cached-values", humanize.IBytes(uint64(c.parts.Values))))
}

func ownLimit() (uint64, error) {
	p, err := procfs.Self()
	if err != nil {
		return 0, err
	}
	return memory.Limit(p)
}
