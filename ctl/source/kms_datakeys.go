// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package source

import (
	"context"
	"crypto/sha256"
	"sync"
	"time"

	"github.com/jonboulle/clockwork"
	"google.golang.org/protobuf/proto"
	kmsapi "k8s.io/kms/apis/v2"
	"k8s.io/kms/pkg/service"
	"k8s.io/utils/lru"
)

const (
	// maxDataKeys bounds the cache. A kube-apiserver makes a new data key when it starts, and after a key rotation.
	maxDataKeys = 4096

	// A failure is remembered for minPause, or for pauseFactor times as long as the request took if that is longer. So
	// a command spends little of its time on a plugin that hangs, and a server notices when the plugin is back.
	minPause    = 5 * time.Second
	pauseFactor = 10
)

// dataKeys asks a plugin once for each data key.
type dataKeys struct {
	service.Service // nil, because a transformer that only reads calls only Decrypt

	socket  kmsSocket
	clock   clockwork.Clock
	answers *lru.Cache // by the hash of the request

	mu      sync.Mutex // held during a request, so that readers of the same data key share the answer
	timeout kmsAnswer  // the last one, which holds for all data keys
}

// kmsAnswer is a data key, or a failure.
type kmsAnswer struct {
	key     []byte
	err     error
	retryAt time.Time // of a failure
}

func newDataKeys(s kmsSocket, clock clockwork.Clock) *dataKeys {
	return &dataKeys{socket: s, clock: clock, answers: lru.New(maxDataKeys)}
}

// Decrypt implements service.Service.
func (d *dataKeys) Decrypt(ctx context.Context, uid string, r *service.DecryptRequest) ([]byte, error) {
	request := &kmsapi.DecryptRequest{Ciphertext: r.Ciphertext, KeyId: r.KeyID, Annotations: r.Annotations}
	encoded, err := proto.MarshalOptions{Deterministic: true}.Marshal(request)
	if err != nil {
		return nil, err
	}
	id := sha256.Sum256(encoded)
	if a, ok := d.known(id); ok { // without waiting for a request about another data key
		return a.key, a.err
	}

	d.mu.Lock()
	defer d.mu.Unlock()
	if a, ok := d.known(id); ok {
		return a.key, a.err
	}
	began := d.clock.Now()
	if began.Before(d.timeout.retryAt) {
		return nil, d.timeout.err
	}
	request.Uid = uid
	key, timedOut, err := d.socket.decrypt(ctx, request)
	if err != nil && ctx.Err() != nil { // the caller has left, which says nothing about the plugin
		return nil, reason("the request was interrupted. Try again")
	}
	pause := max(minPause, pauseFactor*d.clock.Since(began))
	a := kmsAnswer{key: key, err: err, retryAt: d.clock.Now().Add(pause)}
	d.answers.Add(id, a)
	if timedOut {
		d.timeout = a
	}
	return key, err
}

// known returns the answer to an earlier request, unless it is time to retry the request.
func (d *dataKeys) known(id [sha256.Size]byte) (kmsAnswer, bool) {
	found, _ := d.answers.Get(id)
	a, ok := found.(kmsAnswer)
	isDue := a.err != nil && !d.clock.Now().Before(a.retryAt)
	return a, ok && !isDue
}
