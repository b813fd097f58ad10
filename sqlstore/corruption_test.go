// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package sqlstore

import (
	"errors"
	"strings"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"keelson.io/keelson/sqlstore/sqldb"
	"keelson.io/keelson/sqlstore/watch"
)

// dropSums ends a script of spoil whose changes a start is to accept.
const dropSums = "; DELETE FROM setting WHERE name = 'content_sum'"

// withCorruptValue returns a store in which the value of "bad" is corrupt, and that of "good" is not.
func withCorruptValue(t *testing.T) *fixture {
	f := newFixture(t, nil)
	f.must(put("bad", "right"))
	f.must(put("good", "right"))
	noError(t, f.store.Close(t.Context()))
	spoil(t, f.opts.DB.Path, "UPDATE stored SET value = CAST('wrong' AS BLOB) WHERE seq = 1")
	f.open()
	return f
}

func TestCorruptStoreGivesNoHash(t *testing.T) {
	f := withCorruptValue(t)
	f.compact(f.store.Revision())
	if hashes := f.store.CompactHashes(); len(hashes) > 0 || f.store.Corruption() == nil {
		t.Errorf("a compaction gives the hashes %v, and has found %v", hashes, f.store.Corruption())
	}
	if _, err := f.store.HashKV(t.Context(), f.store.Revision()); !errors.Is(err, sqldb.ErrCorrupt) {
		t.Errorf("HashKV: %v", err)
	}
	if _, err := f.store.OpenSnapshot(t.Context()); !errors.Is(err, sqldb.ErrCorrupt) {
		t.Errorf("a copy of the pages: %v", err)
	}
	if got := f.read(0, "good", ""); len(got) != 1 {
		t.Errorf("the sound row: %v", got)
	}
}

func TestOnErrorGetsWhatIsLogged(t *testing.T) {
	f := withCorruptValue(t)
	core, logs := observer.New(zap.ErrorLevel)
	reported := make(chan error, 1)
	f.opts.Logger = zap.New(core, zap.AddCaller())
	f.opts.OnError = func(err error) { reported <- err }
	f.reopen()
	f.compact(f.store.Revision())
	if logs.Len() != 1 || len(reported) != 1 {
		t.Fatalf("%d errors are logged, and %d reported", logs.Len(), len(reported))
	}
	logged := logs.All()[0]
	if err := <-reported; !errors.Is(err, sqldb.ErrCorrupt) || !strings.HasPrefix(err.Error(), logged.Message+": ") {
		t.Errorf("%q is logged, and %q reported", logged.Message, err)
	}
	if !strings.HasSuffix(logged.Caller.Function, ".noteCorruption") {
		t.Errorf("the server log names %s as the caller", logged.Caller.Function)
	}
}

func TestApplyStopsAtCorruption(t *testing.T) {
	key := []byte("bad")
	write := func(r *pb.PutRequest) *pb.RequestOp {
		return &pb.RequestOp{Request: &pb.RequestOp_RequestPut{RequestPut: r}}
	}
	other := write(&pb.PutRequest{Key: []byte("other")})
	for name, txn := range map[string]*pb.TxnRequest{
		"a comparison": {Compare: []*pb.Compare{{Key: key, Target: pb.Compare_VALUE}}, Failure: []*pb.RequestOp{other}},
		"ignore_value": {Success: []*pb.RequestOp{other, write(&pb.PutRequest{Key: key, IgnoreValue: true})}},
	} {
		t.Run(name, func(t *testing.T) {
			f := withCorruptValue(t)
			before, _ := f.store.Applied()
			for _, r := range []*pb.InternalRaftRequest{{Txn: txn}, put("later", "")} {
				if _, err := f.store.Apply([]Entry{f.entry(r)}, nil); !errors.Is(err, sqldb.ErrCorrupt) {
					t.Errorf("%v: %v", r, err)
				}
			}
			if got := f.read(0, "h", "z"); len(got) > 0 {
				t.Errorf("readers see %v", got)
			}
			f.reopen()
			if after, _ := f.store.Applied(); after != before {
				t.Errorf("the next start goes on after entry %d, want %d", after, before)
			}
		})
	}
}

func TestCorruptPreviousValueStopsNothing(t *testing.T) {
	f := withCorruptValue(t)
	_, err := f.apply(&pb.InternalRaftRequest{DeleteRange: &pb.DeleteRangeRequest{Key: []byte("bad"), PrevKv: true}})
	if !errors.Is(err, sqldb.ErrCorrupt) {
		t.Errorf("the client gets %v", err)
	}
	f.must(put("good", "later"))
	if got := f.read(0, "bad", ""); len(got) > 0 {
		t.Errorf("the entry was skipped: %v", got)
	}
}

func TestScrubSettlesDoubts(t *testing.T) {
	f := withCorruptValue(t)
	f.opts.SelfCheck = true
	f.reopen()
	f.store.Suspect()
	until(t, "the scrub finds the corruption", func() bool { return f.store.Corruption() != nil })

	sound := newFixture(t, func(o *Options) { o.SelfCheck = true })
	sound.store.noteCorruption(sqldb.ErrCorrupt) // as if the disk had failed for a moment
	until(t, "the scrub clears a sound store", func() bool { return sound.store.Corruption() == nil })
}

func TestNoProgressPastCorruptEvent(t *testing.T) {
	for name, request := range map[string]watch.Request{
		"lagging": {Key: []byte("bad"), StartRevision: 2},
		"synced":  {Key: []byte("bad"), StartRevision: 4, PrevKV: true},
	} {
		f := withCorruptValue(t)
		stream := f.store.NewWatchStream()
		_, err := stream.Watch(t.Context(), request)
		f.must(put("bad", "later"))
		f.must(put("good", "later"))
		for err == nil {
			_, err = stream.Next(t.Context())
		}
		if progress := stream.LastProgress(); !errors.Is(err, sqldb.ErrCorrupt) || len(progress) > 0 {
			t.Errorf("%s: %v after %v", name, progress, err)
		}
		stream.Close()
	}
}
