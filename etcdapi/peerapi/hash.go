// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package peerapi

import (
	"bytes"
	"context"
	"encoding/json"
	"net/http"
	"time"

	"github.com/jonboulle/clockwork"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/client/pkg/v3/types"
)

// AskHash asks the member at a peer URL for its hash at a revision. With the status 200, the answer is a HashKVResponse
// as JSON.
func (c *Client) AskHash(ctx context.Context, url string, clusterID uint64, revision int64) (Answer, error) {
	question, err := json.Marshal(&pb.HashKVRequest{Revision: revision})
	if err != nil {
		return Answer{}, err
	}
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, url+HashKVPath, bytes.NewReader(question))
	if err != nil {
		return Answer{}, err
	}
	r.Header.Set("Content-Type", "application/json")
	r.Header.Set(ClusterIDHeader, types.ID(clusterID).String())
	if deadline, ok := ctx.Deadline(); ok {
		r.Header.Set(timeoutHeader, clockwork.NewRealClock().Until(deadline).Round(time.Second).String())
	}
	return c.Do(r, MaxHashBytes)
}

// timeoutHeader says how long the asker waits. The hash of a large store takes minutes, and a member can't see whether
// the asker is still there. etcd has no such header.
const timeoutHeader = "X-Keelson-Timeout"

// Timeout returns how long the asker of a question waits, or 0 if it does not say.
func Timeout(question *http.Request) time.Duration {
	timeout, _ := time.ParseDuration(question.Header.Get(timeoutHeader)) // 0 after an error
	return timeout
}
