// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package boltfile

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"

	"github.com/coreos/go-semver/semver"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/version"
	"go.etcd.io/etcd/server/v3/lease/leasepb"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"keelson.io/keelson/sqlstore/sqldb"
)

// The names of etcd's buckets.
const (
	keyBucket            = "key"
	metaBucket           = "meta"
	leaseBucket          = "lease"
	alarmBucket          = "alarm"
	clusterBucket        = "cluster"
	membersBucket        = "members"
	membersRemovedBucket = "members_removed"
	authBucket           = "auth"
	authUsersBucket      = "authUsers"
	authRolesBucket      = "authRoles"
)

// The names of keys in the buckets meta, cluster and auth.
const (
	consistentIndexKey  = "consistent_index"
	termKey             = "term"
	confStateKey        = "confState"
	scheduledCompactKey = "scheduledCompactRev"
	finishedCompactKey  = "finishedCompactRev"
	storageVersionKey   = "storageVersion"
	clusterVersionKey   = "clusterVersion"
	downgradeKey        = "downgrade"
	authEnabledKey      = "authEnabled"
	authRevisionKey     = "authRevision"
)

var allBuckets = []string{
	keyBucket, metaBucket, leaseBucket, alarmBucket, clusterBucket, membersBucket, membersRemovedBucket,
	authBucket, authUsersBucket, authRolesBucket,
}

// memberRemoved is the value that etcd stores for a removed member.
const memberRemoved = "removed"

// tombstoneMark is the last byte of a deletion's key.
const tombstoneMark = 't'

// revisionBytes is the length of a revision in the bucket "key".
const revisionBytes = 8 + 1 + 8

// appendRevision appends a key of the bucket "key", without the mark of a deletion.
func appendRevision(dst []byte, revision, sub int64) []byte {
	dst = binary.BigEndian.AppendUint64(dst, uint64(revision))
	dst = append(dst, '_')
	return binary.BigEndian.AppendUint64(dst, uint64(sub))
}

// pair is a key and its value in a bucket.
type pair struct {
	bucket string
	key    []byte
	value  []byte
}

// pairs has the contents of all buckets except for the history.
type pairs []pair

func (p *pairs) add(bucket, key string, value []byte) {
	*p = append(*p, pair{bucket, []byte(key), value})
}

// sort sorts by bucket and key.
func (p pairs) sort() {
	slices.SortFunc(p, func(a, b pair) int {
		return cmp.Or(cmp.Compare(a.bucket, b.bucket), bytes.Compare(a.key, b.key))
	})
}

// each passes the pairs of a bucket to read.
func (p pairs) each(bucket string, read func(k, v []byte) error) error {
	for _, one := range p {
		if one.bucket != bucket {
			continue
		}
		if err := read(one.key, one.value); err != nil {
			return err
		}
	}
	return nil
}

// pairsOf converts a state. It returns an error if etcd's schema can't represent a part of it.
func pairsOf(state *sqldb.State) (pairs, error) {
	var p pairs
	if err := p.addMeta(state); err != nil {
		return nil, err
	}
	for _, l := range state.Leases {
		// An etcd with default flags would renew the lease for the remaining time only, now and always.
		value, err := proto.Marshal(&leasepb.Lease{ID: l.ID, TTL: l.TTL})
		if err != nil {
			return nil, fmt.Errorf("backend: lease %x: %w", l.ID, err)
		}
		p = append(p, pair{leaseBucket, binary.BigEndian.AppendUint64(nil, uint64(l.ID)), value})
	}
	for _, a := range state.Alarms {
		kind, err := AlarmType(a.Kind)
		if err != nil {
			return nil, err
		}
		key, err := proto.Marshal(&pb.AlarmMember{MemberID: a.MemberID, Alarm: kind})
		if err != nil {
			return nil, fmt.Errorf("backend: alarm of member %x: %w", a.MemberID, err)
		}
		p = append(p, pair{alarmBucket, key, nil})
	}
	for _, m := range state.Members {
		if id := strconv.FormatUint(m.ID, 16); m.Removed {
			p.add(membersRemovedBucket, id, []byte(memberRemoved))
		} else {
			p.add(membersBucket, id, m.JSON)
		}
	}
	if err := p.addAuth(state); err != nil {
		return nil, err
	}
	return p, nil
}

// AlarmType converts a row's alarm to etcd's type. The row has a name or, because etcd accepts unknown types from
// clients, a number.
func AlarmType(kind string) (pb.AlarmType, error) {
	if known, ok := pb.AlarmType_value[kind]; ok {
		return pb.AlarmType(known), nil
	}
	number, err := strconv.ParseInt(kind, 10, 32)
	if err != nil {
		return 0, fmt.Errorf("backend: alarm of unknown kind %q", kind)
	}
	return pb.AlarmType(number), nil
}

// addMeta adds the applied index, the compacted revisions, the configuration and the cluster's version.
func (p *pairs) addMeta(state *sqldb.State) error {
	if state.AppliedIndex > 0 {
		p.add(metaBucket, consistentIndexKey, binary.BigEndian.AppendUint64(nil, state.AppliedIndex))
		p.add(metaBucket, termKey, binary.BigEndian.AppendUint64(nil, state.AppliedTerm))
	}
	if encoded := state.Settings[sqldb.SettingConfState].Blob; len(encoded) > 0 {
		conf := new(raftpb.ConfState)
		if err := proto.Unmarshal(encoded, conf); err != nil {
			return fmt.Errorf("backend: configuration: %w", err)
		}
		text, err := json.Marshal(conf) // etcd uses encoding/json here, not protojson
		if err != nil {
			return fmt.Errorf("backend: configuration: %w", err)
		}
		p.add(metaBucket, confStateKey, text)
	}
	for name, setting := range map[string]string{
		scheduledCompactKey: sqldb.SettingCompactScheduled, finishedCompactKey: sqldb.SettingCompactFinished,
	} {
		if s, ok := state.Settings[setting]; ok {
			p.add(metaBucket, name, appendRevision(nil, s.Int, 0))
		}
	}
	cluster := state.Settings[sqldb.SettingClusterVersion].Text
	if cluster == "" {
		return nil
	}
	p.add(clusterBucket, clusterVersionKey, []byte(cluster))
	if downgrade := state.Settings[sqldb.SettingDowngrade].Text; downgrade != "" {
		p.add(clusterBucket, downgradeKey, []byte(downgrade))
	}
	storage, err := storageVersion(cluster)
	if err != nil {
		return err
	}
	if storage != "" {
		p.add(metaBucket, storageVersionKey, []byte(storage))
	}
	return nil
}

// storageVersion returns the version of etcd's schema in a cluster of the given version: major and minor, or nothing
// before 3.6.
func storageVersion(cluster string) (string, error) {
	v, err := semver.NewVersion(cluster)
	if err != nil {
		return "", fmt.Errorf("backend: cluster version %q: %w", cluster, err)
	}
	if v.LessThan(version.V3_6) {
		return "", nil
	}
	return (&semver.Version{Major: v.Major, Minor: v.Minor}).String(), nil
}
