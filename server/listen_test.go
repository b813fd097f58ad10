// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package server

import (
	"net"
	"syscall"
	"testing"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"
)

// fullListener is the listener of a process that has too many files open.
type fullListener struct{ net.Listener }

func (fullListener) Accept() (net.Conn, error) { return nil, syscall.EMFILE }

func TestAcceptErrorsAreLogged(t *testing.T) {
	closed, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	if err := closed.Close(); err != nil {
		t.Fatal(err)
	}
	core, logs := observer.New(zap.InfoLevel)
	for _, l := range []net.Listener{closed, fullListener{closed}} {
		if _, err := (loggedListener{l, zap.New(core)}).Accept(); err == nil {
			t.Errorf("%T accepts", l)
		}
	}
	if lines := logs.All(); len(lines) != 1 || lines[0].ContextMap()["error"] != syscall.EMFILE.Error() {
		t.Errorf("lines %v", lines)
	}
}
