// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package server

import (
	"context"
	"fmt"
	"time"

	"github.com/coreos/go-systemd/v22/daemon"
	"github.com/jonboulle/clockwork"
	"go.uber.org/zap"

	"keelson.io/keelson/internal/timer"
)

// extendEvery is the time between two messages to systemd that the start continues. It is well below the 90 seconds
// that systemd allows for a start. A test shortens it.
var extendEvery = 20 * time.Second

// extendStart tells systemd every so often that the start continues, until ctx ends. Without it, systemd would end and
// repeat forever the takeover or the complete check of a large store, and the wait for a quorum.
func extendStart(ctx context.Context, every time.Duration, logger *zap.Logger) {
	timer.Every(ctx, clockwork.NewRealClock(), every, func() {
		if _, err := daemon.SdNotify(false, fmt.Sprintf("EXTEND_TIMEOUT_USEC=%d", (3*every).Microseconds())); err != nil {
			logger.Warn("cannot ask systemd to extend the startup timeout", zap.Error(err))
		}
	})
}

// notifySystemd tells systemd that clients are served, if systemd has started this process with Type=notify. Then it
// calls started.
func (n *node) notifySystemd(ctx context.Context, started func()) {
	defer started()
	select {
	case <-n.server.Ready():
	case <-ctx.Done():
		return
	}
	told, err := daemon.SdNotify(false, daemon.SdNotifyReady)
	switch {
	case err != nil:
		n.logger.Error("failed to notify systemd for readiness", zap.Error(err))
	case told:
		n.logger.Info("successfully notified init daemon")
	}
}
