// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package integrity

import (
	"context"
	"slices"
	"sync"
	"time"

	"go.etcd.io/etcd/client/pkg/v3/types"
	"go.uber.org/zap"

	"keelson.io/keelson/sqlstore"
)

// peerHash is another member's hash at a revision, or the reason why it gave none.
type peerHash struct {
	id   types.ID
	name string
	urls []string
	hash sqlstore.HashResult
	err  error
}

func (p peerHash) fields() []zap.Field {
	return append(hashFields("remote-peer", p.hash), zap.Stringer("remote-peer-id", p.id),
		zap.String("remote-peer-name", p.name), zap.Strings("remote-peer-endpoints", p.urls), zap.Error(p.err))
}

func hashFields(of string, h sqlstore.HashResult) []zap.Field {
	return []zap.Field{
		zap.Int64(of+"-revision", h.HashRevision),
		zap.Int64(of+"-compact-revision", h.CompactRevision),
		zap.Uint32(of+"-hash", h.Hash),
	}
}

// others returns the other members, in the order of their ids, without hashes.
func (c *Checker) others() []peerHash {
	var peers []peerHash
	for _, m := range c.opts.Store.Members() {
		if m.ID != c.opts.MemberID && len(m.PeerURLs) > 0 {
			peers = append(peers, peerHash{id: types.ID(m.ID), name: m.Name, urls: m.PeerURLs})
		}
	}
	return peers
}

// quorum says whether the members with these ids are a majority of all voters. Learners don't count: one that is
// wrong or lags must not keep the only voter from starting.
func (c *Checker) quorum(ids []uint64) bool {
	voters, among := 0, 0
	for _, m := range c.opts.Store.Members() {
		if m.IsLearner {
			continue
		}
		voters++
		if slices.Contains(ids, m.ID) {
			among++
		}
	}
	return among > voters/2
}

// askAll asks all other members at once for their hash at a revision.
func (c *Checker) askAll(ctx context.Context, revision int64, limit time.Duration) []peerHash {
	peers := c.others()
	c.askEach(ctx, peers, revision, limit, func(peerHash) {})
	return peers
}

// askEach fills in the hashes of peers, all at once, and calls done as soon as one has its hash or its error.
func (c *Checker) askEach(ctx context.Context, peers []peerHash, revision int64, limit time.Duration, done func(peerHash)) {
	var asking sync.WaitGroup
	for i := range peers {
		asking.Go(func() {
			c.ask(ctx, &peers[i], revision, limit)
			done(peers[i])
		})
	}
	asking.Wait()
}

// ask tries the URLs of a member one after the other until one gives a hash.
func (c *Checker) ask(ctx context.Context, p *peerHash, revision int64, limit time.Duration) {
	for _, url := range p.urls {
		bounded, cancel := context.WithTimeout(ctx, limit)
		p.hash, p.err = c.opts.Ask(bounded, url, revision)
		cancel()
		if p.err == nil {
			return
		}
	}
}
