// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package migrate

import (
	"fmt"

	"keelson.io/keelson/internal/defaults"
)

const (
	mib = 1 << 20
	// rowBytes is what a row takes besides its key and value.
	rowBytes = 64
	// requestBytes is what a request takes besides its keys and its value.
	requestBytes = 1024
	// spareBytes is the least room for new writes. They must fit until kube-apiserver's next compaction.
	spareBytes = 64 * mib
)

// Meter measures the writes of a store. Its zero value is ready.
type Meter struct {
	// rows is the logical size of the rows, and requests that of the entries that are not in the store yet.
	rows, requests int64
	// large has the size of an update of each key that exists, if the default limit refuses it.
	large map[string]int64
	// largestRequest is that of Request.
	largestRequest int64
}

// Write counts a write of a key, or its deletion, with a value of 0 bytes. The writes of a key must come in their
// order.
func (m *Meter) Write(key []byte, valueBytes int) {
	m.rows += int64(len(key) + valueBytes + rowBytes)
	// kube-apiserver names the key thrice: it compares, puts, or else gets.
	update := int64(3*len(key) + valueBytes + requestBytes)
	if update <= defaults.MaxRequestBytes {
		delete(m.large, string(key))
		return
	}
	if m.large == nil {
		m.large = map[string]int64{}
	}
	m.large[string(key)] = update
}

// Request counts an entry of the WAL that is not in the store yet.
func (m *Meter) Request(bytes int) {
	m.requests += int64(bytes)
	m.largestRequest = max(m.largestRequest, int64(bytes))
}

// EtcdBytes returns what the writes so far take at most in etcd's file. Package boltfile fills nine tenths of its
// pages.
func (m *Meter) EtcdBytes() int64 { return m.rows + m.rows/8 }

// Limits are values of two flags of a server.
type Limits struct {
	QuotaBackendBytes int64 `json:"quotaBackendBytes"`
	MaxRequestBytes   int64 `json:"maxRequestBytes"`
}

// Limits returns the values for the writes so far, in a store whose logical size is at least storeBytes. They leave
// a quarter more than is needed today, and none is below the default.
func (m *Meter) Limits(storeBytes int64) Limits {
	l := Limits{defaults.QuotaBackendBytes, defaults.MaxRequestBytes}
	store := max(m.rows+m.requests, storeBytes)
	l.QuotaBackendBytes = max(l.QuotaBackendBytes, roundUpToMiB(store+max(store/4, spareBytes)))
	if request := m.largest(); request > l.MaxRequestBytes {
		l.MaxRequestBytes = roundUpToMiB(request + request/4)
	}
	return l
}

// Least returns what the writes so far take of each limit, without any margin.
func (m *Meter) Least() Limits {
	return Limits{QuotaBackendBytes: m.rows + m.requests, MaxRequestBytes: m.largest() - requestBytes}
}

// largest returns the size of the largest request or update.
func (m *Meter) largest() int64 {
	request := m.largestRequest
	for _, update := range m.large {
		request = max(request, update)
	}
	return request
}

func roundUpToMiB(bytes int64) int64 { return (bytes + mib - 1) / mib * mib }

// Flags returns the flags that a server needs, because their defaults are too low.
func (l Limits) Flags() (flags []string) {
	if l.QuotaBackendBytes > defaults.QuotaBackendBytes {
		flags = append(flags, fmt.Sprintf("--quota-backend-bytes=%d", l.QuotaBackendBytes))
	}
	if l.MaxRequestBytes > defaults.MaxRequestBytes {
		flags = append(flags, fmt.Sprintf("--max-request-bytes=%d", l.MaxRequestBytes))
	}
	return flags
}
