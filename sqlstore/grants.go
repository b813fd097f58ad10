// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package sqlstore

import (
	"bytes"
	"cmp"
	"encoding/json"
	"maps"
	"math"
	"slices"

	"go.etcd.io/etcd/api/v3/authpb"

	"keelson.io/keelson/sqlstore/sqldb"
)

// The history of objects has versions that etcd's API no longer returns. A user gets those only from the revision on at
// which the user got the permission. The WAL does not tell this revision, so the store notes it when it applies a
// grant, in a setting that etcd's files and hashes do not have. A grant without a note counts from the revision at
// which the store is loaded.

// settingGrants holds a grantNotes, as JSON.
const settingGrants = "auth_grants"

// rootRole may read all keys without a permission.
const rootRole = "root"

// grant is a role of a user, or else a role's permission to read a range.
type grant struct{ user, role, key, end string }

type grantNotes struct {
	// AuthRevision is the revision of users and roles that the notes are about. If the store has another one, an older
	// release has changed them, and may have revoked and granted anything.
	AuthRevision uint64      `json:"authRevision"`
	Grants       []grantNote `json:"grants"`
}

// grantNote has bytes because a JSON string can't hold every name and key.
type grantNote struct {
	User     []byte `json:"user,omitempty"`
	Role     []byte `json:"role"`
	Key      []byte `json:"key,omitempty"`
	End      []byte `json:"end,omitempty"`
	Revision int64  `json:"revision"`
}

// recoverGrants reads the notes of a loaded state. The caller is the goroutine that applies.
func (t *AuthTables) recoverGrants(state sqldb.State, rev int64) {
	t.Lock()
	t.granted = map[grant]int64{}
	t.noted = 0
	var notes grantNotes
	if json.Unmarshal([]byte(state.Settings[settingGrants].Text), &notes) == nil && notes.AuthRevision == t.revision {
		t.noted = notes.AuthRevision
		for _, n := range notes.Grants {
			t.granted[grant{string(n.User), string(n.Role), string(n.Key), string(n.End)}] = n.Revision
		}
	}
	t.Unlock()
	t.noteGrants(rev)
}

// noteGrants notes that new grants were made at a revision, and forgets revoked ones. The caller is the goroutine that
// applies.
func (t *AuthTables) noteGrants(rev int64) {
	t.Lock()
	defer t.Unlock()
	if t.noted == t.revision {
		return
	}
	before := t.granted
	t.granted = make(map[grant]int64, len(before))
	t.noted = t.revision
	note := func(g grant) { t.granted[g] = cmp.Or(before[g], rev) }
	for name, user := range t.users {
		for _, role := range user.Roles {
			note(grant{user: name, role: role})
		}
	}
	for _, role := range t.roles {
		for _, g := range readGrants(role) {
			note(g)
		}
	}
	if len(t.granted)+len(before) == 0 {
		return
	}
	notes := grantNotes{AuthRevision: t.revision}
	for _, g := range slices.SortedFunc(maps.Keys(t.granted), compareGrants) {
		notes.Grants = append(notes.Grants, grantNote{[]byte(g.user), []byte(g.role), []byte(g.key), []byte(g.end), t.granted[g]})
	}
	text, _ := json.Marshal(notes) // bytes and numbers always have a text
	// Only the last notes of a batch count, and many would take much memory.
	b := t.store.batch
	b.Settings = slices.DeleteFunc(b.Settings, func(s sqldb.Setting) bool { return s.Name == settingGrants })
	b.Settings = append(b.Settings, sqldb.Setting{Name: settingGrants, Text: string(text)})
}

func compareGrants(a, b grant) int {
	return cmp.Or(cmp.Compare(a.key, b.key), cmp.Compare(a.end, b.end), cmp.Compare(a.role, b.role), cmp.Compare(a.user, b.user))
}

// readGrants returns the permissions to read of a role, which may be nil.
func readGrants(role *authpb.Role) (grants []grant) {
	for _, p := range role.GetKeyPermission() {
		if p.PermType != authpb.Permission_WRITE {
			grants = append(grants, grant{role: string(role.Name), key: string(p.Key), end: string(p.RangeEnd)})
		}
	}
	return grants
}

// ReadableFrom returns the oldest revision whose state of a range a user may read in the history of objects. That is
// the revision since which the user has had the permission, or the compacted revision if it is lower. It is 0 for a
// user with the role root. The caller must check the permission itself.
func (s *Store) ReadableFrom(user string, key, end []byte) int64 {
	return max(0, min(s.auth.permittedSince(user, key, end), s.CompactRevision()))
}

// permittedSince returns the revision since which a user may read all keys of a range, math.MaxInt64 if there is none.
func (t *AuthTables) permittedSince(user string, key, end []byte) int64 {
	t.RLock()
	defer t.RUnlock()
	// A grant that is being applied has no note yet.
	noted := func(g grant) int64 { return cmp.Or(t.granted[g], math.MaxInt64) }
	since := map[grant]int64{}
	for _, role := range t.users[user].GetRoles() {
		if role == rootRole {
			return 0
		}
		for _, g := range readGrants(t.roles[role]) {
			since[g] = max(noted(g), noted(grant{user: user, role: role}))
		}
	}
	grants := slices.SortedFunc(maps.Keys(since), compareGrants)
	revisions := slices.Sorted(maps.Values(since))
	// The first revision by which the grants covered the range.
	i, _ := slices.BinarySearchFunc(revisions, 0, func(revision int64, _ int) int {
		if covers(slices.DeleteFunc(slices.Clone(grants), func(g grant) bool { return since[g] > revision }), key, end) {
			return 1
		}
		return -1
	})
	if i == len(revisions) {
		return math.MaxInt64
	}
	return revisions[i]
}

// covers says whether grants, in the order of their keys, leave out no key of a range.
func covers(grants []grant, key, end []byte) bool {
	const open = "\x00" // as an end: every key from the first one on
	if len(end) == 0 {
		end = append(bytes.Clone(key), 0)
	}
	next := string(key) // the first key that is not covered yet
	for _, g := range grants {
		if g.key > next {
			break
		}
		if g.end == open {
			return true
		}
		if next = max(next, cmp.Or(g.end, g.key+"\x00")); string(end) != open && next >= string(end) {
			return true
		}
	}
	return false
}
