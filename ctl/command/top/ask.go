// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package top

import (
	"context"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"keelson.io/keelson/ctl/connect"
	"keelson.io/keelson/etcdapi/objectspb"
	"keelson.io/keelson/registry"
)

// subject is what objects have in common.
type subject struct{ group, resource, namespace string }

// space is what the objects of a subject take.
type space struct{ objects, bytes, history, watchers int64 }

// answer is what a member says about the space.
type answer struct {
	endpoint string
	at       time.Time
	err      error // the member has not answered; the rest is that of its last answer
	revision int64
	spaces   map[subject]space
	sizes    bool // whether the member knows more than the number of objects; an etcd does not
	culprits []*objectspb.Culprit
}

// restFactor is the least time between two questions to a member, in multiples of the time that the first one took. It
// bounds what they cost a member with many objects.
const restFactor = 30

// survey asks a member for its space again and again.
func (t *top) survey(ctx context.Context, client *clientv3.Client, endpoint string, answers chan<- answer) {
	conn, err := client.Dial(endpoint)
	if err == nil {
		defer conn.Close()
	}
	last := answer{endpoint: endpoint, err: err}
	for {
		start := time.Now()
		if conn != nil {
			if next, err := t.ask(ctx, conn); err != nil {
				last.err = err
			} else {
				last = next
				last.endpoint, last.at = endpoint, start
			}
		}
		select {
		case answers <- last:
		case <-ctx.Done():
			return
		}
		select {
		case <-time.After(max(t.interval, restFactor*time.Since(start))):
		case <-ctx.Done():
			return
		}
	}
}

// ask asks a member once. An etcd is asked for its keys.
func (t *top) ask(ctx context.Context, conn *grpc.ClientConn) (answer, error) {
	a, err := t.askUsage(ctx, objectspb.NewObjectsClient(conn))
	if status.Code(err) == codes.Unimplemented {
		return t.askKeys(ctx, pb.NewKVClient(conn))
	}
	if err == nil {
		a.culprits, err = t.askCulprits(ctx, objectspb.NewSpaceClient(conn))
	}
	return a, err
}

func (t *top) askUsage(ctx context.Context, objects objectspb.ObjectsClient) (answer, error) {
	a := answer{spaces: map[subject]space{}, sizes: true}
	key, end := t.keys()
	for key != "" {
		page, err := connect.Within(ctx, t.Connection.CommandTimeout, func(ctx context.Context) (*objectspb.UsageResponse, error) {
			return objects.Usage(ctx, &objectspb.UsageRequest{Key: []byte(key), RangeEnd: []byte(end)})
		})
		if err != nil {
			return a, err
		}
		for _, u := range page.Usages {
			of := subject{u.Group, u.Resource, u.Namespace}
			sum := a.spaces[of]
			a.spaces[of] = space{sum.objects + u.Objects, sum.bytes + u.Bytes, sum.history + u.HistoryBytes, max(sum.watchers, u.Watchers)}
		}
		a.revision, key = page.Revision, string(page.NextKey)
	}
	return a, nil
}

// keysPage is the number of keys in a page. An etcd counts all further keys for each page.
const keysPage = 20000

func (t *top) askKeys(ctx context.Context, kv pb.KVClient) (answer, error) {
	a := answer{spaces: map[subject]space{}}
	key, end := t.keys()
	for more := true; more; {
		page, err := connect.Within(ctx, t.Connection.CommandTimeout, func(ctx context.Context) (*pb.RangeResponse, error) {
			return kv.Range(ctx, &pb.RangeRequest{Key: []byte(key), RangeEnd: []byte(end), KeysOnly: true, Serializable: true, Limit: keysPage})
		})
		if err != nil {
			return a, err
		}
		for _, found := range page.Kvs {
			of := subjectOf(string(found.Key))
			a.spaces[of] = space{objects: a.spaces[of].objects + 1}
			key = string(found.Key) + "\x00"
		}
		a.revision, more = page.Header.Revision, page.More
	}
	return a, nil
}

// subjectOf returns what a key belongs to, as members of keelson name it.
func subjectOf(key string) subject {
	if k, ok := registry.Parse(key); ok {
		return subject{k.Group, k.Resource, k.Namespace}
	}
	return subject{resource: "other"}
}

// follow sends the events of all writes. When the watch ends, it opens another one, at any member.
func (t *top) follow(ctx context.Context, client *clientv3.Client, events chan<- clientv3.WatchResponse) {
	key, end := t.keys()
	for ctx.Err() == nil {
		watch := client.Watch(objectspb.WithMasks(clientv3.WithRequireLeader(ctx)), key,
			clientv3.WithRange(end), clientv3.WithCreatedNotify(), clientv3.WithPrevKV())
		for response := range watch {
			select {
			case events <- response:
			case <-ctx.Done():
				return
			}
		}
		select {
		case <-time.After(t.interval):
		case <-ctx.Done():
		}
	}
}
