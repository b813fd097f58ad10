// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package sqlstore

import (
	"testing"

	"go.etcd.io/etcd/api/v3/authpb"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"keelson.io/keelson/sqlstore/sqldb"
)

// granter is an Authority that applies a change of the tables for any request about users.
type granter struct {
	witness
	change func(t *AuthTables)
}

func (g *granter) Apply(index uint64, r *pb.InternalRaftRequest) (any, error) {
	t := g.store.AuthTables()
	t.Lock()
	g.change(t)
	t.Unlock()
	return g.witness.Apply(index, r)
}

// change applies a change of users or roles between two writes and compacts. It returns the revision of the change.
func (f *fixture) change(change func(t *AuthTables)) int64 {
	f.must(put("k", "before"))
	f.opts.Authority.(*granter).change = change
	f.must(&pb.InternalRaftRequest{AuthRoleAdd: &pb.AuthRoleAddRequest{}})
	f.must(put("k", "after"))
	f.compact(f.store.Revision())
	return f.store.Revision() - 1
}

func (f *fixture) setRoles(user string, roles ...string) int64 {
	return f.change(func(t *AuthTables) { t.PutUser(&authpb.User{Name: []byte(user), Roles: roles}) })
}

// setRanges gives a role one kind of permission for pairs of a key and an end.
func (f *fixture) setRanges(role string, kind authpb.Permission_Type, bounds ...string) int64 {
	r := &authpb.Role{Name: []byte(role)}
	for i := 0; i < len(bounds); i += 2 {
		r.KeyPermission = append(r.KeyPermission, &authpb.Permission{PermType: kind, Key: []byte(bounds[i]), RangeEnd: []byte(bounds[i+1])})
	}
	return f.change(func(t *AuthTables) { t.PutRole(r) })
}

func (f *fixture) wantReadable(when, user, key, end string, want int64) {
	f.t.Helper()
	if got := f.store.ReadableFrom(user, []byte(key), []byte(end)); got != want {
		f.t.Errorf("%s, %s reads %q to %q from revision %d on, want %d", when, user, key, end, got, want)
	}
}

func TestReadableFrom(t *testing.T) {
	f := newFixture(t, func(o *Options) { o.Authority = &granter{} })
	f.setRanges("r", authpb.Permission_READ, "a", "c")
	joined := f.setRoles("u", "r")
	f.wantReadable("with an older role", "u", "a", "c", joined)
	wider := f.setRanges("r", authpb.Permission_READWRITE, "a", "c", "c", "", "c\x00", "e", "\xff", "\x00")
	f.wantReadable("with more permissions", "u", "b", "", joined)
	f.wantReadable("with more permissions", "u", "b", "d", wider)
	f.wantReadable("with more permissions", "u", "\xff\xfe", "\x00", wider)
	f.wantReadable("without the permission", "u", "a", "\x00", f.store.CompactRevision())

	f.setRanges("all", authpb.Permission_READ, "\x00", "\x00")
	second := f.setRoles("u", "all", "r")
	f.reopen()
	f.wantReadable("with two roles", "u", "a", "c", joined)
	f.wantReadable("with two roles", "u", "\xff", "", wider)
	f.wantReadable("with two roles", "u", "a", "z", second)

	f.setRoles("u", "r")
	f.setRanges("r", authpb.Permission_WRITE, "a", "c")
	again := f.setRanges("r", authpb.Permission_READ, "a", "c")
	f.wantReadable("after a second grant", "u", "a", "c", again)
	f.change(func(t *AuthTables) { t.DeleteUser("u") })
	namesake := f.setRoles("u", "r")
	f.wantReadable("as a new user", "u", "a", "c", namesake)
	f.setRoles("u", "r", rootRole)
	f.wantReadable("as root", "u", "a", "c", 0)
}

func TestGrantsComeWithSnapshot(t *testing.T) {
	p := newPair(t, func(o *Options) { o.Authority = &granter{} })
	p.setRanges("r", authpb.Permission_READ, "a", "c")
	joined := p.setRoles("u", "r")
	p.transfer()
	p.behind.wantReadable("after a snapshot", "u", "a", "c", joined)
}

// TestGrantsOfOlderRelease: a release that notes no grants has changed users or roles.
func TestGrantsOfOlderRelease(t *testing.T) {
	f := newFixture(t, func(o *Options) { o.Authority = &granter{} })
	f.setRanges("r", authpb.Permission_READ, "a", "c")
	f.setRoles("u", "r")
	if err := f.store.db.now().Write(&sqldb.Batch{Settings: []sqldb.Setting{{Name: sqldb.SettingAuthRevision, Int: 100}}}); err != nil {
		t.Fatal(err)
	}
	upgraded := f.store.Revision()
	for range 2 {
		f.reopen()
		f.must(put("k", "later"))
		f.compact(f.store.Revision())
		f.wantReadable("after a start", "u", "a", "c", upgraded)
	}
}
