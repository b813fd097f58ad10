// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package kmstest

import (
	"context"
	"crypto/aes"
	"crypto/cipher"
	"crypto/rand"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"
	"k8s.io/apiserver/pkg/storage/value"
	"k8s.io/apiserver/pkg/storage/value/encrypt/envelope/kmsv2"
	kmstypes "k8s.io/apiserver/pkg/storage/value/encrypt/envelope/kmsv2/v2"
	kmsapi "k8s.io/kms/apis/v2"
	"k8s.io/kms/pkg/service"
)

// annotation must come back with each encrypted data key, as some plugins need it to.
const annotation = "version.kms.example.com"

// Plugin is a plugin whose keys are in memory. Its first key has the ID "key-1".
type Plugin struct {
	// Decrypts counts the requests to decrypt.
	Decrypts atomic.Int64
	// Hangs keeps the plugin from answering those requests.
	Hangs atomic.Bool

	t      testing.TB
	socket string
	stop   func()

	mu      sync.Mutex
	keys    map[string]cipher.AEAD // by ID
	current string
}

// New serves a plugin on a socket in a temporary directory, until the test ends.
func New(t testing.TB) *Plugin {
	t.Helper()
	dir, err := os.MkdirTemp("", "kms") // the name of a test can make the path too long for a socket
	check(t, err)
	t.Cleanup(func() { check(t, os.RemoveAll(dir)) })
	return NewAt(t, filepath.Join(dir, "kms.sock"))
}

// NewAt is New for a given socket.
func NewAt(t testing.TB, socket string) *Plugin {
	t.Helper()
	p := &Plugin{t: t, socket: socket, keys: map[string]cipher.AEAD{}}
	p.Rotate("key-1")
	p.Start()
	t.Cleanup(p.Stop)
	return p
}

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// Socket returns the path on which the plugin listens.
func (p *Plugin) Socket() string { return p.socket }

// Endpoint returns the socket as an EncryptionConfiguration has it.
func (p *Plugin) Endpoint() string { return "unix:///" + strings.TrimPrefix(p.socket, "/") }

// Config writes an EncryptionConfiguration in which the plugin, as the provider "vault", encrypts some resources. It
// returns the path.
func (p *Plugin) Config(resources ...string) string {
	p.t.Helper()
	const format = `apiVersion: apiserver.config.k8s.io/v1
kind: EncryptionConfiguration
resources:
- resources: [%s]
  providers:
  - kms: {apiVersion: v2, name: vault, endpoint: %q}
  - identity: {}
`
	path := filepath.Join(p.t.TempDir(), "encryption.yaml")
	check(p.t, os.WriteFile(path, fmt.Appendf(nil, format, strings.Join(resources, ", "), p.Endpoint()), 0o600))
	return path
}

// Start listens again after Stop.
func (p *Plugin) Start() {
	p.t.Helper()
	listener, err := new(net.ListenConfig).Listen(p.t.Context(), "unix", p.socket)
	check(p.t, err)
	server := grpc.NewServer()
	kmsapi.RegisterKeyManagementServiceServer(server, service.NewGRPCService(p.socket, 0, p))
	go func() { _ = server.Serve(listener) }() // until Stop
	p.stop = func() {
		server.Stop()
		_ = listener.Close() // Serve may not have begun
	}
}

// Stop closes all connections, and removes the socket.
func (p *Plugin) Stop() { p.stop() }

// Rotate makes a new key, with which the plugin encrypts from now on.
func (p *Plugin) Rotate(id string) {
	p.t.Helper()
	secret := make([]byte, 32)
	_, _ = rand.Read(secret) // never fails
	block, err := aes.NewCipher(secret)
	check(p.t, err)
	key, err := cipher.NewGCMWithRandomNonce(block)
	check(p.t, err)
	p.mu.Lock()
	defer p.mu.Unlock()
	p.keys[id] = key
	p.current = id
}

// Lose deletes a key that is not the current one.
func (p *Plugin) Lose(id string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.keys, id)
}

// Status implements service.Service.
func (p *Plugin) Status(context.Context) (*service.StatusResponse, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return &service.StatusResponse{Version: kmsv2.KMSAPIVersionv2, Healthz: "ok", KeyID: p.current}, nil
}

// Encrypt implements service.Service.
func (p *Plugin) Encrypt(_ context.Context, _ string, data []byte) (*service.EncryptResponse, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	sealed := p.keys[p.current].Seal(nil, nil, data, []byte("1"))
	return &service.EncryptResponse{Ciphertext: sealed, KeyID: p.current, Annotations: map[string][]byte{annotation: []byte("1")}}, nil
}

// Decrypt implements service.Service.
func (p *Plugin) Decrypt(ctx context.Context, _ string, r *service.DecryptRequest) ([]byte, error) {
	p.Decrypts.Add(1)
	if p.Hangs.Load() {
		<-ctx.Done()
		return nil, errors.New("the KMS is too slow")
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	key := p.keys[r.KeyID]
	if key == nil {
		return nil, fmt.Errorf("no such key: %s", r.KeyID)
	}
	return key.Open(nil, nil, r.Ciphertext, r.Annotations[annotation])
}

// Seal returns an object's content as kube-apiserver stores it under key, for the provider "vault".
type Seal func(key, content string) []byte

// Sealer makes a new data key that is a seed, as kube-apiserver does since Kubernetes 1.29.
func (p *Plugin) Sealer() Seal {
	return p.sealer(kmstypes.EncryptedDEKSourceType_HKDF_SHA256_XNONCE_AES_GCM_SEED)
}

// AESSealer makes a new data key that is an AES key, as earlier versions did.
func (p *Plugin) AESSealer() Seal { return p.sealer(kmstypes.EncryptedDEKSourceType_AES_GCM_KEY) }

func (p *Plugin) sealer(kind kmstypes.EncryptedDEKSourceType) Seal {
	p.t.Helper()
	isSeed := kind != kmstypes.EncryptedDEKSourceType_AES_GCM_KEY
	transformer, envelope, _, err := kmsv2.GenerateTransformer(p.t.Context(), "uid", p, isSeed)
	check(p.t, err)
	return func(key, content string) []byte {
		envelope.EncryptedData, err = transformer.TransformToStorage(p.t.Context(), []byte(content), value.DefaultContext(key))
		check(p.t, err)
		stored, err := proto.MarshalOptions{}.MarshalAppend([]byte("k8s:enc:kms:v2:vault:"), envelope)
		check(p.t, err)
		return stored
	}
}
