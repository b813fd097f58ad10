// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package quota

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/dustin/go-humanize"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"keelson.io/keelson/registry"
)

// Limit bounds the live bytes and the history of a resource, or of the keys below a prefix. ParseLimits makes it.
type Limit struct {
	prefix   string        // ends with a slash; "" for a resource
	resource registry.Name // in all control planes together
	bytes    int64
}

// name returns the prefix, or the resource as kubectl names it.
func (l Limit) name() string {
	if l.prefix != "" {
		return l.prefix
	}
	return l.resource.String()
}

// String returns the limit as in the flag, with a size that may be rounded.
func (l Limit) String() string {
	return l.name() + "=" + strings.Replace(strings.Replace(humanize.IBytes(uint64(l.bytes)), ".0 ", "", 1), " ", "", 1)
}

// covers reports whether a key counts for the limit. k is the parsed key, and empty for a foreign one.
func (l *Limit) covers(key string, k *registry.Key) bool {
	if l.prefix != "" {
		return strings.HasPrefix(key, l.prefix)
	}
	if k.Group != l.resource.Group {
		return false
	}
	words := registry.Words(k.Resource)
	return slices.Contains(words[:], l.resource.Word)
}

// limitAccount is a Limit with its state.
type limitAccount struct {
	Limit
	used     atomic.Int64
	held     atomic.Int64 // for writes that are not applied yet
	refusals atomic.Int64
	cleanup  cleanup
}

// cost estimates the bytes that a transaction adds below the limit.
func (l *limitAccount) cost(r *pb.TxnRequest) int64 {
	return int64(txnCost(r, func(put *pb.PutRequest) int {
		key := string(put.Key)
		if k, _ := registry.Parse(key); l.covers(key, &k) {
			return PutCost(put)
		}
		return 0
	}))
}

// LimitError refuses a write because of a Limit.
type LimitError struct{ Limit Limit }

func (e *LimitError) Error() string {
	return fmt.Sprintf("keelson: the limit %s is reached (--quota-limits)", e.Limit)
}

// Limited reports whether there are limits, so that writes need Hold.
func (q *Quota) Limited() bool { return q.opts.Ledger != nil && len(q.opts.Ledger.limits) > 0 }

// Hold takes the space of a transaction below the limits, so that concurrent writes can't exceed them together. Call
// release when the transaction is applied or has failed. Errors: *LimitError, and those of Options.Read.
func (q *Quota) Hold(ctx context.Context, r *pb.TxnRequest) (release func(), err error) {
	limits := q.opts.Ledger.limits
	costs := make([]int64, len(limits))
	release = func() {
		for i, cost := range costs {
			limits[i].held.Add(-cost)
		}
	}
	for i, l := range limits {
		if costs[i] = l.cost(r); costs[i] == 0 {
			continue
		}
		// held is read first: a write moves from held to used.
		if needed := l.held.Add(costs[i]) + l.used.Load(); needed > l.bytes {
			if err := q.exceed(ctx, r, l); err != nil {
				release()
				return nil, err
			}
		}
	}
	return release, nil
}

// exceed returns nil if a transaction passes although it does not fit below a limit.
func (q *Quota) exceed(ctx context.Context, r *pb.TxnRequest, l *limitAccount) error {
	over := l.used.Load() - l.bytes
	if registry.Vital(r) && over < max(l.bytes/vitalShare, vitalBytes) {
		return nil
	}
	margin := l.bytes / marginShare
	if ok, err := q.cleansUp(ctx, r, &l.cleanup, margin, margin-over); ok || err != nil {
		return err
	}
	l.refusals.Add(1)
	return &LimitError{l.Limit}
}
