// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"keelson.io/keelson/test/harness"
)

var (
	liveCopies  = flag.Int("live-copies", 4, "how many copies TestLiveCopies makes of a running server's data directory")
	liveCopyMiB = flag.Int("live-copy-mib", 30, "size of the store that TestLiveCopies copies")
)

// copyCommands copy a data directory from $1 to $2, in the order of the folder, in both orders of its parts, and as an
// archive.
var copyCommands = []struct{ name, script string }{
	{"cp", `cp -r "$1" "$2"`},
	{"log first", `mkdir -p "$2/member" && cp -r "$1/member/wal" "$2/member" && cp -r "$1/member/snap" "$2/member"`},
	{"store first", `mkdir -p "$2/member" && cp -r "$1/member/snap" "$2/member" && cp -r "$1/member/wal" "$2/member"`},
	{"tar", `mkdir "$2" && tar -C "$1" -cf - . | tar -C "$2" -xf -`},
}

// TestLiveCopies copies the data directory of a server that is written to at full speed. A server starts on each copy
// with every key that was acknowledged before, and with the history of the original, or refuses it in one line.
func TestLiveCopies(t *testing.T) {
	t.Parallel()
	keelsonOnly(t)
	original := harness.Start(t, harness.Keelson, harness.Options{Args: []string{"--quota-backend-bytes=8589934592"}})
	load := startCopyLoad(t, original)
	started := 0
	for i := range *liveCopies {
		load.await(t, load.total()+100+rand.Int64N(5000))
		how := copyCommands[i%len(copyCommands)]
		dir, before := filepath.Join(t.TempDir(), "copy"), load.acknowledged()
		load.compact(t) // its rows go while the files are copied
		if out, err := exec.CommandContext(t.Context(), "sh", "-ec", how.script, "sh", original.DataDir(), dir).CombinedOutput(); err != nil {
			t.Errorf("copy %d by %s: %v\n%s", i, how.name, err, out)
			continue
		}
		if load.paused(func() bool { return startsOnCopy(t, original, dir, before) }) {
			started++
			if harness.SharedRows(t, dir) == 0 {
				t.Errorf("no row of copy %d shares a base", i)
			}
		} else {
			t.Logf("copy %d by %s is refused", i, how.name)
		}
		if err := os.RemoveAll(dir); err != nil {
			t.Fatal(err)
		}
	}
	t.Logf("%d of %d copies started", started, *liveCopies)
	if started == 0 && *liveCopies > 0 {
		t.Error("no copy started")
	}
}

// TestRegularQueries wants snapshots of the log although another process opens the store's file all the time. Without
// them, the next start would need memory for all writes since.
func TestRegularQueries(t *testing.T) {
	t.Parallel()
	keelsonOnly(t)
	server := harness.Start(t, harness.Keelson, harness.Options{Args: []string{"--memory-budget=67108864"}})
	file := filepath.Join(server.DataDir(), "member", "snap", "keelson.db")
	kv := pb.NewKVClient(server.Conn(t))
	for i := range 100 {
		if _, err := os.ReadFile(file); err != nil {
			t.Fatal(err)
		}
		mustPut(t, kv, "/registry/configmaps/queries", strings.Repeat(fmt.Sprintf("%08d", i), 1<<17))
	}
	wantSoon(t, "a snapshot of the log", func() error {
		if _, err := os.ReadFile(file); err != nil {
			return err
		}
		if !strings.Contains(server.Log(), "saved snapshot to disk") {
			return errors.New("none in the server's log")
		}
		return nil
	})
}

// startsOnCopy starts a server on a copy. It returns false if the server refuses the copy.
func startsOnCopy(t *testing.T, original *harness.Server, dir string, before []int64) bool {
	t.Helper()
	server := harness.New(t, harness.Keelson, harness.Options{DataDir: dir})
	server.Run()
	ctx, cancel := context.WithTimeout(t.Context(), healTimeout) // the store grows with each copy
	defer cancel()
	kv := pb.NewKVClient(server.Conn(t))
	for w, want := range before {
		prefix := writerPrefix(w)
		var got *pb.RangeResponse
		for got == nil {
			select {
			case <-server.Exited():
				server.Expect(1)
				lines := strings.Split(strings.TrimSpace(server.Log()), "\n")
				t.Log(wantOneLine(t, lines, "copy the data directory again"))
				return false
			case <-ctx.Done():
				t.Fatal("the copy does not serve")
			default:
			}
			resp, err := kv.Range(ctx, &pb.RangeRequest{Key: []byte(prefix), RangeEnd: []byte(prefix + "~"), CountOnly: true})
			if err == nil {
				got = resp
			}
		}
		if got.Count < want {
			t.Errorf("the copy has %d keys of writer %d, and %d were acknowledged before it", got.Count, w, want)
		}
	}
	hash, err := pb.NewMaintenanceClient(server.Conn(t)).HashKV(ctx, &pb.HashKVRequest{})
	if err != nil {
		t.Fatal(err)
	}
	wantHash(t, original, fileHash{hash.Hash, hash.HashRevision, hash.CompactRevision})
	server.Stop()
	checkFile(t, server)
	return true
}

// copyLoad writes new keys at full speed, and as often another key again.
type copyLoad struct {
	kv     pb.KVClient
	counts []atomic.Int64
	pause  sync.RWMutex // held for writing while a copy is looked at
}

func writerPrefix(writer int) string { return fmt.Sprintf("/registry/pods/writer-%d/", writer) }

// startCopyLoad fills a server and goes on writing until the test ends.
func startCopyLoad(t *testing.T, server *harness.Server) *copyLoad {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	kv := pb.NewKVClient(server.Conn(t))
	load := &copyLoad{kv: kv, counts: make([]atomic.Int64, 32)}
	for i := range *liveCopyMiB {
		mustPut(t, kv, fmt.Sprint("/registry/configmaps/", i), harness.Noise(1<<20))
	}
	var writers sync.WaitGroup
	for w := range load.counts {
		writers.Go(func() {
			for i := int64(0); ctx.Err() == nil; i++ {
				load.pause.RLock()
				key := fmt.Sprintf("%s%09d", writerPrefix(w), i)
				value := []byte(harness.Similar(key, harness.SharingBytes))
				_, err := kv.Put(ctx, &pb.PutRequest{Key: []byte(key), Value: value})
				if err == nil {
					_, err = kv.Put(ctx, &pb.PutRequest{Key: []byte(writerPrefix(w)), Value: value})
				}
				load.pause.RUnlock()
				if err != nil {
					if ctx.Err() == nil {
						t.Errorf("put: %v", err)
					}
					return
				}
				load.counts[w].Store(i + 1)
			}
		})
	}
	t.Cleanup(func() {
		cancel()
		writers.Wait()
	})
	return load
}

// paused runs fn while nothing is written.
func (l *copyLoad) paused(fn func() bool) bool {
	l.pause.Lock()
	defer l.pause.Unlock()
	return fn()
}

// compact removes all earlier versions.
func (l *copyLoad) compact(t *testing.T) {
	t.Helper()
	now, err := l.kv.Range(t.Context(), &pb.RangeRequest{Key: []byte("x")})
	if err == nil {
		_, err = l.kv.Compact(t.Context(), &pb.CompactionRequest{Revision: now.Header.Revision})
	}
	if err != nil {
		t.Fatal(err)
	}
}

// acknowledged returns the number of keys that each writer has written.
func (l *copyLoad) acknowledged() []int64 {
	all := make([]int64, len(l.counts))
	for w := range l.counts {
		all[w] = l.counts[w].Load()
	}
	return all
}

func (l *copyLoad) total() (n int64) {
	for _, count := range l.acknowledged() {
		n += count
	}
	return n
}

// await returns when a number of keys is written, however slow the machine is.
func (l *copyLoad) await(t *testing.T, total int64) {
	t.Helper()
	for n := l.total(); n < total; n = l.total() {
		wantSoon(t, "a write", func() error {
			if l.total() == n {
				return fmt.Errorf("%d of %d", n, total)
			}
			return nil
		})
	}
}
