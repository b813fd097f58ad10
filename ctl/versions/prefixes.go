// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package versions

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/protobuf/proto"

	"keelson.io/keelson/registry"
	"keelson.io/keelson/sqlstore/past"
)

// Prefixes returns the values of kube-apiserver's --etcd-prefix below which there are objects now, in order. If there
// are some below expected, it looks for no others. It sees only the keys that the user may read.
func (m *Member) Prefixes(ctx context.Context, expected string) ([]string, error) {
	page := func(r *pb.RangeRequest) (keys []string, err error) {
		response, err := pb.NewKVClient(m.conn).Range(ctx, r)
		for _, kv := range response.GetKvs() {
			keys = append(keys, string(kv.Key))
		}
		return keys, rpctypes.Error(err)
	}
	found, err := prefixes(page, expected, []keyRange{below(expected), everything})
	if !errors.Is(err, rpctypes.ErrPermissionDenied) {
		return found, err
	}
	if readable := m.readable(ctx); len(readable) > 0 {
		return prefixes(page, expected, readable)
	}
	return nil, err
}

// readable returns the ranges that the roles of the user may read, as far as the member tells them.
func (m *Member) readable(ctx context.Context) (ranges []keyRange) {
	auth := pb.NewAuthClient(m.conn)
	user, _ := auth.UserGet(ctx, &pb.AuthUserGetRequest{Name: cmp.Or(m.client.Username, m.CertificateUser)})
	for _, name := range user.GetRoles() {
		role, _ := auth.RoleGet(ctx, &pb.AuthRoleGetRequest{Role: name})
		for _, p := range role.GetPerm() {
			if clientv3.PermissionType(p.PermType) != clientv3.PermissionType(clientv3.PermWrite) {
				ranges = append(ranges, keyRange{string(p.Key), string(p.RangeEnd)})
			}
		}
	}
	return ranges
}

// Prefixes is as that of a Member.
func (s *Store) Prefixes(ctx context.Context, expected string) ([]string, error) {
	return prefixes(func(r *pb.RangeRequest) (keys []string, err error) {
		response, err := s.store.Range(ctx, r, nil)
		if err != nil {
			return nil, err
		}
		for _, encoded := range response.KVs {
			var kv mvccpb.KeyValue
			if err := proto.Unmarshal(encoded, &kv); err != nil {
				return nil, err
			}
			keys = append(keys, string(kv.Key))
		}
		return keys, nil
	}, expected, []keyRange{below(expected), everything})
}

// keyRange is a range as in etcd's requests.
type keyRange struct{ key, end string }

// everything has all keys of kube-apiserver, whose prefix begins with a slash.
var everything = below("")

func below(dir string) keyRange {
	return keyRange{dir + "/", clientv3.GetPrefixRangeEnd(dir + "/")}
}

// The search for prefixes reads at most searchPages pages of searchKeys keys in a range. It skips the rest of a
// resource after a page, so only keys of other programs can use the pages up.
const (
	searchKeys  = 100
	searchPages = 2000
)

// prefixes searches ranges for prefixes, until it finds the expected one.
func prefixes(page func(*pb.RangeRequest) ([]string, error), expected string, ranges []keyRange) ([]string, error) {
	wanted := Selection{Prefix: expected}
	s := prefixSet{certain: map[string]bool{}, ambiguous: map[string]string{}}
	for _, r := range ranges {
		for n := 0; ; n++ {
			if n == searchPages {
				return nil, fmt.Errorf("no Kubernetes objects were found under %s/, and the store has too many other keys to search them "+
					"all for the right prefix. Check that --prefix matches kube-apiserver's --etcd-prefix", expected)
			}
			keys, err := page(&pb.RangeRequest{Key: []byte(r.key), RangeEnd: []byte(r.end), KeysOnly: true, Limit: searchKeys})
			if err != nil {
				return nil, err
			}
			for _, key := range keys {
				var v past.Version
				v.Key = []byte(key)
				if _, ok := wanted.version(&v); ok && strings.HasPrefix(key, expected+"/") {
					return []string{expected}, nil
				}
				r.key = s.add(key)
			}
			pastEnd := r.end != "\x00" && r.key >= r.end
			if len(keys) < searchKeys || pastEnd {
				break
			}
		}
	}
	return s.prefixes(), nil
}

// prefixSet collects the prefixes of keys.
type prefixSet struct {
	certain map[string]bool
	// A key such as /clusters/prod.example.com/pods/shop/web is that of a Pod, or that of a custom resource below
	// /clusters. ambiguous has the shorter prefix by the longer one.
	ambiguous map[string]string
}

// add notes the prefix of a key, and returns the next key that may have another one.
func (s *prefixSet) add(key string) (next string) {
	k, ok := registry.Parse(key)
	if !ok {
		return key + "\x00"
	}
	dir, rest, _ := strings.Cut(key[len(k.Prefix)+1:], "/")
	inner, ok := registry.Parse("/" + rest)
	if ok && dir == k.Group && inner.Prefix == "" {
		s.ambiguous[k.Prefix+"/"+dir] = k.Prefix
	} else {
		s.certain[k.Prefix] = true
	}
	if k.Name == "" {
		return key + "\x00"
	}
	resource := strings.TrimSuffix(key, "/"+k.Name)
	if k.Namespace != "" {
		resource = strings.TrimSuffix(resource, "/"+k.Namespace)
	}
	return below(resource).end
}

func (s *prefixSet) prefixes() []string {
	all := maps.Clone(s.certain)
	for longer, shorter := range s.ambiguous {
		if !s.certain[shorter] {
			all[longer] = true
		}
	}
	return slices.Sorted(maps.Keys(all))
}
