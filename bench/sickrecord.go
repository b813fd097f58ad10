// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package main

import (
	"fmt"
	"strings"
	"sync"

	"go.etcd.io/etcd/api/v3/mvccpb"
)

// recordedPrefix begins the keys that are written once each.
const recordedPrefix = "/registry/configmaps/"

// writeRecord has the writes that a cluster has acknowledged, and the wrong answers that it has given.
type writeRecord struct {
	mu    sync.Mutex
	keys  []string
	wrong []string
}

func (r *writeRecord) acknowledge(key string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.keys = append(r.keys, key)
}

// newest returns the key of the last acknowledged write.
func (r *writeRecord) newest() string {
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.keys) == 0 {
		return secretKey
	}
	return r.keys[len(r.keys)-1]
}

func (r *writeRecord) notef(format string, args ...any) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.wrong = append(r.wrong, fmt.Sprintf(format, args...))
}

// check compares all keys of a member with the record, when nobody writes any more.
func (r *writeRecord) check(member string, stored map[string]*mvccpb.KeyValue) {
	for _, key := range r.keys {
		if string(stored[key].GetValue()) != sickValue {
			r.notef("%s has lost the write of %s", member, key)
		}
	}
	for key, kv := range stored {
		if strings.HasPrefix(key, recordedPrefix) && kv.Version != 1 {
			r.notef("%s has applied the write of %s %d times", member, key, kv.Version)
		}
	}
}
