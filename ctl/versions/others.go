// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package versions

import (
	"context"
	"math"
	"slices"
	"strings"
	"sync"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/peer"

	"keelson.io/keelson/etcdapi/objectspb"
)

// otherMemberTimeout is how long another member has for an answer. One that misses it is not asked again.
const otherMemberTimeout = 2 * time.Second

// missingAll is the result of Query.missing for a member that can't answer at all.
const missingAll = math.MaxInt64

// missing says how much of the answer is missing in a period: 0 for nothing, 1 for the time of a write, and more the
// later the history begins.
func (q *Query) missing(p Period) int64 {
	// A member that has more of a crowded resource may have less of all the others.
	if q.Resource == nil && q.Group == nil {
		p = p.WithoutCrowded()
	}
	if q.Withheld {
		p.Oldest = p.Named
	}
	switch {
	case q.check(p, math.MaxInt64) != nil:
		return missingAll
	case !p.Covered():
		return p.Oldest // at least 2
	case !p.Exact():
		return 1
	}
	return 0
}

// switchMember switches to the member that lacks the least of the answer to a query, if that is less than missing. Each
// member has a history of its own: that of a member that got a snapshot from the leader begins with the snapshot.
func (m *Member) switchMember(ctx context.Context, q *Query, missing int64) (switched bool) {
	if !m.searched {
		m.others = m.findOthers(ctx, q)
		m.searched = true
	}
	ctx, cancel := context.WithTimeout(ctx, otherMemberTimeout)
	defer cancel()
	missingOf := make([]int64, len(m.others))
	failed := make([]bool, len(m.others))
	var group sync.WaitGroup
	for i, conn := range m.others {
		group.Go(func() {
			p, err := m.periodAt(ctx, conn, q)
			missingOf[i] = q.missing(p)
			failed[i] = err != nil
		})
	}
	group.Wait()
	var left []*grpc.ClientConn
	for i, conn := range m.others {
		if failed[i] {
			continue
		}
		if missingOf[i] < missing {
			m.conn, conn = conn, m.conn
			missing = missingOf[i]
			switched = true
		}
		left = append(left, conn)
	}
	m.others = left
	return switched
}

// periodAt asks a member for the period of a query. The end of ctx stops the versions that follow.
func (m *Member) periodAt(ctx context.Context, conn *grpc.ClientConn, q *Query) (Period, error) {
	stream, err := objectspb.NewObjectsClient(conn).Versions(ctx, m.request(q))
	if err != nil {
		return Period{}, err
	}
	r, err := stream.Recv()
	if err != nil {
		return Period{}, err
	}
	return q.period(r.Period), nil
}

// findOthers returns a connection to each other member of the cluster that answers and has caught up.
func (m *Member) findOthers(ctx context.Context, q *Query) (others []*grpc.ClientConn) {
	var endpoints []string
	if m.Relays != nil { // starting a relay may take longer than a member has for its answer
		endpoints = slices.DeleteFunc(m.Relays.Await(ctx), func(e string) bool { return e == m.endpoint })
	}
	ctx, cancel := context.WithTimeout(ctx, otherMemberTimeout)
	defer cancel()
	var (
		mu    sync.Mutex
		group sync.WaitGroup
	)
	key := q.firstKey()
	seen := map[uint64]bool{m.first.MemberId: true}
	if m.Relays == nil {
		endpoints, m.members = m.otherEndpoints(ctx)
	}
	for _, endpoint := range endpoints {
		conn, err := m.client.Dial(endpoint)
		if err != nil {
			continue
		}
		m.dialed = append(m.dialed, conn)
		group.Go(func() {
			// The read is linearizable: a member that answers has every revision that the first one has told.
			r, err := pb.NewKVClient(conn).Range(ctx, &pb.RangeRequest{Key: key, CountOnly: true})
			mu.Lock()
			defer mu.Unlock()
			if err == nil && r.Header.ClusterId == m.first.ClusterId && !seen[r.Header.MemberId] {
				seen[r.Header.MemberId] = true
				others = append(others, conn)
			}
			if len(seen) == m.members {
				cancel() // the other endpoints are further addresses of these members
			}
		})
	}
	group.Wait()
	return others
}

// otherEndpoints returns the endpoints of the client and those of the other members, and the number of the members, 0
// if it is unknown.
func (m *Member) otherEndpoints(ctx context.Context) (endpoints []string, members int) {
	var asked peer.Peer
	// Without the list, the endpoints of the client are left.
	list, _ := pb.NewClusterClient(m.conn).MemberList(ctx, &pb.MemberListRequest{}, grpc.Peer(&asked))
	members = len(list.GetMembers())
	if members == 1 {
		return nil, members
	}
	endpoints = slices.DeleteFunc(m.client.Endpoints(), func(e string) bool { return e == m.endpoint })
	// The user's token must not leave TLS.
	secure := asked.AuthInfo != nil && asked.AuthInfo.AuthType() == "tls"
	for _, member := range list.GetMembers() {
		if member.ID == m.first.MemberId {
			continue
		}
		for _, url := range member.ClientURLs {
			if !secure || strings.HasPrefix(url, "https://") {
				endpoints = append(endpoints, url)
			}
		}
	}
	slices.Sort(endpoints)
	return slices.Compact(endpoints), members
}
