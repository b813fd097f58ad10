// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package ports

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"syscall"
)

// By default, the kernel's ephemeral range begins at 32768.
const (
	firstPort = 12000
	lastPort  = 31999
)

// Reserve reserves an unused TCP port of 127.0.0.1 until the process ends.
func Reserve() (int, error) {
	dir := filepath.Join(os.TempDir(), "keelson-test-"+strconv.Itoa(os.Getuid()), "ports")
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return 0, fmt.Errorf("make the directory for the port locks: %w", err)
	}
	const tries = 1000
	for range tries {
		port := firstPort + rand.IntN(lastPort-firstPort+1)
		// The garbage collector would close an os.File, and so release the lock.
		lock, err := syscall.Open(filepath.Join(dir, strconv.Itoa(port)), syscall.O_CREAT|syscall.O_RDWR|syscall.O_CLOEXEC, 0o600)
		if err != nil {
			return 0, fmt.Errorf("open the lock of port %d in %s: %w", port, dir, err)
		}
		if syscall.Flock(lock, syscall.LOCK_EX|syscall.LOCK_NB) == nil && canListen(port) {
			return port, nil
		}
		if err := syscall.Close(lock); err != nil {
			return 0, fmt.Errorf("close the lock of port %d: %w", port, err)
		}
	}
	return 0, errors.New("no free port on 127.0.0.1")
}

func canListen(port int) bool {
	listener, err := new(net.ListenConfig).Listen(context.Background(), "tcp", fmt.Sprintf("127.0.0.1:%d", port))
	return err == nil && listener.Close() == nil
}
