// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package boltfile

import (
	"os"
	"time"

	"github.com/jonboulle/clockwork"
	"go.uber.org/zap"

	"keelson.io/keelson/sqlstore/sqldb"
)

// progressEvery is the time between two messages about an import.
const progressEvery = 5 * time.Second

// progress logs how far an import is.
type progress struct {
	log         *zap.Logger
	clock       clockwork.Clock
	next        time.Time
	rows, bytes int64
}

// newProgress returns the progress of an import from the file at path.
func newProgress(path string, o *sqldb.Options) *progress {
	p := &progress{log: zap.NewNop(), clock: o.Clock, next: o.Clock.Now().Add(progressEvery)}
	if info, err := os.Stat(path); err == nil && o.Logger != nil {
		p.log = o.Logger.With(zap.String("path", path), zap.Int64("file-bytes", info.Size()))
	}
	return p
}

// add counts a row. The free pages of the file make its size an upper bound of the bytes.
func (p *progress) add(bytes int) {
	p.rows++
	p.bytes += int64(bytes)
	if p.rows%1000 != 0 {
		return
	}
	if now := p.clock.Now(); now.After(p.next) {
		p.next = now.Add(progressEvery)
		p.log.Info("importing etcd's store", zap.Int64("revisions", p.rows), zap.Int64("bytes", p.bytes))
	}
}
