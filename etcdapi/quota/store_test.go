// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package quota

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"keelson.io/keelson/registry"
	"keelson.io/keelson/sqlstore"
)

// model is a store of one member, with a quota of 1 MiB. It asks its Quota as package etcdapi does.
type model struct {
	*Quota
	t *testing.T
	space
	revision, compacted int64
	keys                map[string]*modelKey
}

type modelKey struct {
	value        string // "": deleted
	mod, history int64
}

const modelQuota = 1 << 20

func newModel(t *testing.T, limits string) *model {
	t.Helper()
	parsed, err := ParseLimits(limits)
	if err != nil {
		t.Fatal(err)
	}
	m := &model{t: t, space: space{free: 100}, keys: map[string]*modelKey{}}
	opts := m.quota(false).opts
	opts.Bytes = modelQuota
	opts.Ledger = NewLedger(parsed)
	opts.Read = func(_ context.Context, r *pb.TxnRequest, _ int64) (Stored, error) {
		k := m.key(string(r.Compare[0].Key))
		return Stored{Value: []byte(k.value), ModRevision: k.mod, Revision: m.revision, CompactRevision: m.compacted}, nil
	}
	m.Quota = New(opts)
	return m
}

func (m *model) key(key string) *modelKey {
	if m.keys[key] == nil {
		m.keys[key] = &modelKey{}
	}
	return m.keys[key]
}

// apply writes without a question. An empty value deletes the key.
func (m *model) apply(key, value string) {
	k := m.key(key)
	c := registry.Change{Key: key, OldSize: int64(len(k.value)), NewSize: int64(len(value)), Foreign: !registry.IsObject([]byte(value))}
	c.History = c.OldSize
	m.revision++
	k.value = value
	k.mod = m.revision
	k.history = k.history + c.History
	m.space.used += c.NewSize
	m.opts.Ledger.Observe(c)
}

// compactIndex removes the history from the ledger, and returns the bytes that the database will free.
func (m *model) compactIndex() (freed int64) {
	m.compacted = m.revision
	for key, k := range m.keys {
		if size := int64(len(k.value)); k.history > 0 {
			m.opts.Ledger.Observe(registry.Change{Op: registry.OpCompact, Key: key, OldSize: size, NewSize: size, History: -k.history})
		}
		freed = freed + k.history
		k.history = 0
	}
	return freed
}

func (m *model) compact() { m.space.used -= m.compactIndex() }

func replacing(key, value string, mod int64) *pb.TxnRequest {
	r := update(key, &pb.Compare{Target: pb.Compare_MOD, TargetUnion: &pb.Compare_ModRevision{ModRevision: mod}})
	r.Success[0].GetRequestPut().Value = []byte(value)
	return r
}

// accepts reports whether a transaction would be proposed.
func (m *model) accepts(r *pb.TxnRequest) bool {
	ctx := m.t.Context()
	m.Refresh()
	release, err := m.Hold(ctx, r)
	if err != nil {
		return false
	}
	defer release()
	refusal := m.Check(ctx, TxnCost(r))
	fits := !m.space.alarmed && !errors.Is(refusal, sqlstore.ErrQuotaExceeded)
	if fits || m.Passes(r) {
		return true
	}
	ok, err := m.Admits(ctx, r)
	return ok && err == nil
}

// write creates or updates an object as kube-apiserver does, and reports whether that was accepted.
func (m *model) write(key, value string) bool {
	ok := m.accepts(replacing(key, value, m.key(key).mod))
	if ok {
		m.apply(key, value)
	}
	return ok
}

// flood writes objects of 2 KiB until one is refused. The keys take turns, and %d in them is a counter.
func (m *model) flood(keys ...string) {
	for i := 0; m.write(numbered(keys[i%len(keys)], i), sized(2<<10, "")); i++ {
		if m.space.used > 4*modelQuota {
			m.t.Fatalf("%v is never refused", keys)
		}
	}
}

// load stores objects of 2 KiB that take a percentage of the quota.
func (m *model) load(key string, percent int) {
	for i := range modelQuota / 100 * percent >> 11 {
		m.apply(numbered(key, i), sized(2<<10, ""))
	}
}

func numbered(key string, i int) string { return strings.ReplaceAll(key, "%d", fmt.Sprint(i)) }

// sized returns an object with some metadata and a payload.
func sized(payload int, metadata string) string {
	return `{"apiVersion":"v1","metadata":{` + metadata + `},"data":"` + strings.Repeat("x", payload) + `"}`
}

// want checks whether small objects may be written.
func (m *model) want(accepted bool, keys ...string) {
	m.t.Helper()
	for _, key := range keys {
		if got := m.write(key, sized(10, "")); got != accepted {
			m.t.Errorf("%s with %d%% used: accepted: %v", key, m.space.used*100/modelQuota, got)
		}
	}
}
