// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package source

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net"
	"os"
	"runtime"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/jonboulle/clockwork"

	"keelson.io/keelson/registry/object"
	"keelson.io/keelson/registry/object/manifest"
	"keelson.io/keelson/test/kmstest"
)

const (
	key     = "/registry/secrets/shop/password"
	content = "k8s\x00content"
)

// client is a Plugin whose clock stands still.
type client struct {
	*kmsPlugin
	t      *testing.T
	server *kmstest.Plugin
	clock  *clockwork.FakeClock
}

func newClient(t *testing.T, server *kmstest.Plugin) client {
	t.Helper()
	clock := clockwork.NewFakeClock()
	p, err := newKMSPlugin(manifest.KMSProvider{Name: "vault", Endpoint: server.Endpoint(), Timeout: time.Minute}, clock)
	if err != nil {
		t.Fatal(err)
	}
	return client{p, t, server, clock}
}

func (c client) wantContent(stored []byte) {
	c.t.Helper()
	if got, err := c.Decrypt(c.t.Context(), key, stored); err != nil || string(got) != content {
		c.t.Errorf("got %q and %v, want %q", got, err, content)
	}
}

func (c client) wantError(stored []byte, parts ...string) {
	c.t.Helper()
	_, err := c.Decrypt(c.t.Context(), key, stored)
	if !errors.Is(err, object.ErrEncrypted) {
		c.t.Fatalf("got %v, want an ErrEncrypted", err)
	}
	for _, part := range append(parts, `"vault"`, c.server.Socket()) {
		if !strings.Contains(err.Error(), part) {
			c.t.Errorf("%q does not say %q", err, part)
		}
	}
}

func (c client) wantRequests(want int64) {
	c.t.Helper()
	if got := c.server.Decrypts.Load(); got != want {
		c.t.Errorf("the plugin got %d requests, want %d", got, want)
	}
}

// TestOneRequestForEachDataKey has concurrent readers, both kinds of data keys, and a rotation.
func TestOneRequestForEachDataKey(t *testing.T) {
	c := newClient(t, kmstest.New(t))
	var values [][]byte
	for i, sealer := range []func() kmstest.Seal{c.server.Sealer, c.server.AESSealer, c.server.Sealer} {
		c.server.Rotate(fmt.Sprint("rotated-", i))
		seal := sealer()
		for range 100 {
			values = append(values, seal(key, content))
		}
	}
	c.wantRequests(0)
	var readers sync.WaitGroup
	for _, stored := range values {
		readers.Go(func() { c.wantContent(stored) })
	}
	readers.Wait()
	c.clock.Advance(time.Hour)
	c.wantContent(values[0])
	c.wantRequests(3)
}

func TestAbstractSocket(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("only Linux has abstract sockets")
	}
	c := newClient(t, kmstest.NewAt(t, "@keelson-test-"+rand.Text()))
	stored := c.server.Sealer()(key, content)
	c.server.Stop()
	c.wantError(stored, "connection refused", "Start the plugin")
	c.server.Start()
	c.clock.Advance(minPause)
	c.wantContent(stored)
}

func TestPluginIsDown(t *testing.T) {
	c := newClient(t, kmstest.New(t))
	stored := c.server.Sealer()(key, content)
	c.server.Stop()
	c.wantError(stored, `"key-1"`, "its socket does not exist", "Start the plugin")
	c.server.Start()
	c.wantError(stored)
	c.wantRequests(0)
	c.clock.Advance(minPause)
	c.wantContent(stored)
}

// TestPluginHangs covers that one timeout holds for all data keys, except for those that are already known.
func TestPluginHangs(t *testing.T) {
	c := newClient(t, kmstest.New(t))
	known := c.server.Sealer()(key, content)
	c.wantContent(known)

	c.server.Hangs.Store(true)
	c.dataKeys.socket.timeout = 100 * time.Millisecond
	first := c.server.Sealer()(key, content)
	c.wantError(first, "did not answer within 100ms")

	c.server.Hangs.Store(false) // so another request would succeed
	c.dataKeys.socket.timeout = time.Minute
	second := c.server.Sealer()(key, content)
	c.wantError(first, "did not answer")
	c.wantError(second, "did not answer")
	c.wantContent(known)

	c.clock.Advance(minPause)
	c.wantContent(first)
	c.wantContent(second)
}

// awaitRequest returns when the plugin has got its first request.
func (c client) awaitRequest() {
	c.t.Helper()
	for deadline := time.Now().Add(time.Minute); c.server.Decrypts.Load() == 0; time.Sleep(time.Millisecond) {
		if time.Now().After(deadline) {
			c.t.Fatal("the plugin got no request")
		}
	}
}

// TestSlowFailure covers that the pause grows with the time that the failed request took.
func TestSlowFailure(t *testing.T) {
	c := newClient(t, kmstest.New(t))
	stored := c.server.Sealer()(key, content)
	c.server.Hangs.Store(true)
	var reader sync.WaitGroup
	reader.Go(func() { c.wantError(stored, "the request failed") })
	c.awaitRequest()
	c.clock.Advance(time.Minute)
	c.server.Stop()
	reader.Wait()

	c.server.Hangs.Store(false)
	c.server.Start()
	c.clock.Advance(9 * time.Minute)
	c.wantError(stored)
	c.clock.Advance(time.Minute)
	c.wantContent(stored)
}

// TestCallerLeaves covers that an interrupted request does not count as a failure of the plugin.
func TestCallerLeaves(t *testing.T) {
	c := newClient(t, kmstest.New(t))
	stored := c.server.Sealer()(key, content)
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := c.Decrypt(ctx, key, stored); !errors.Is(err, object.ErrEncrypted) {
		t.Errorf("got %v, want an ErrEncrypted", err)
	}
	c.wantContent(stored)
}

// TestLostKey has a key ID that a terminal would take for a command. The plugin repeats it in its answer.
func TestLostKey(t *testing.T) {
	c := newClient(t, kmstest.New(t))
	const id = "old\x1b[2J\n"
	c.server.Rotate(id)
	seal := c.server.Sealer()
	c.server.Rotate("new")
	c.server.Lose(id)
	for range 10 {
		c.wantError(seal(key, content), `with the key "old\x1b[2J\n"`, `"no such key: old\x1b[2J\n"`, "can still use this key")
	}
	c.wantRequests(1)
	c.wantContent(c.server.Sealer()(key, content))
}

func TestCorruptValue(t *testing.T) {
	c := newClient(t, kmstest.New(t))
	seal := c.server.Sealer()
	c.wantError(seal("/registry/secrets/shop/other", content), "the value is corrupt")
	stored := seal(key, content)
	for end := len(c.prefix); end < len(stored); end++ {
		c.wantError(stored[:end])
	}
	if _, err := c.Decrypt(t.Context(), "", stored); err == nil || !strings.Contains(err.Error(), "etcd key is empty") {
		t.Errorf("without a key: %v", err)
	}
}

func TestCacheIsBounded(t *testing.T) {
	c := newClient(t, kmstest.New(t))
	c.server.Stop() // failures are quicker, and take the same place
	for range maxDataKeys + 10 {
		c.wantError(c.server.Sealer()(key, content))
	}
	if got := c.dataKeys.answers.Len(); got != maxDataKeys {
		t.Errorf("the cache has %d answers, want %d", got, maxDataKeys)
	}
}

// TestNoPermission makes up the error, because tests may run as root.
func TestNoPermission(t *testing.T) {
	err := &net.OpError{Op: "dial", Net: "unix", Err: os.NewSyscallError("connect", syscall.EACCES)}
	if got := whyUnreachable(err); !strings.Contains(string(got), "Run the command as root") {
		t.Errorf("the advice is %q", got)
	}
}

func TestInvalidEndpoint(t *testing.T) {
	for _, endpoint := range []string{"", "/run/kms.sock", "unix://kms.sock", "tcp://localhost/kms"} {
		_, err := newKMSPlugin(manifest.KMSProvider{Name: "vault", Endpoint: endpoint}, clockwork.NewFakeClock())
		if err == nil || !strings.Contains(err.Error(), "unix:///PATH") {
			t.Errorf("%q: %v", endpoint, err)
		}
	}
}
