// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"keelson.io/keelson/test/e2e/controlplane"
)

// space is what a store has at the end of a round, in bytes: all versions of its values, its files, its files after a
// compaction and a defragmentation, and the history of objects among these.
type space struct{ values, store, compacted, history int64 }

// measureFiles measures the files of a store that has stopped, before and after a compaction.
func (s *space) measureFiles(ctx context.Context, store *controlplane.Datastore) (err error) {
	dataDir := store.Members()[0].DataDir()
	if s.store, err = storeBytes(dataDir, ""); err != nil {
		return err
	}
	if err = store.Start(ctx); err == nil {
		err = compact(ctx, store)
	}
	if err := errors.Join(err, store.Stop(context.WithoutCancel(ctx))); err != nil {
		return err
	}
	if s.compacted, err = storeBytes(dataDir, ""); err != nil {
		return err
	}
	s.history, err = storeBytes(dataDir, "keelson.db-history")
	return err
}

// compact removes all older versions, and gives their space back.
func compact(ctx context.Context, store *controlplane.Datastore) error {
	client, err := clientv3.New(clientv3.Config{Endpoints: store.ClientURLs(), TLS: store.ClientTLS()})
	if err != nil {
		return err
	}
	defer func() { _ = client.Close() }() // all requests were answered
	now, err := client.Get(ctx, "revision")
	if err != nil {
		return err
	}
	if _, err := client.Compact(ctx, now.Header.Revision, clientv3.WithCompactPhysical()); err != nil {
		return err
	}
	if _, err := client.Defragment(ctx, store.ClientURLs()[0]); err != nil {
		return err
	}
	// keelson answers at once, and returns the pages in the background. etcd keeps a few free ones.
	const keptBytes = 64 << 10
	for {
		status, err := client.Status(ctx, store.ClientURLs()[0])
		if err != nil || status.DbSize-status.DbSizeInUse <= keptBytes {
			return err
		}
		time.Sleep(100 * time.Millisecond)
	}
}

// valueBytes is the size of all versions of all values. A round ends before kube-apiserver has compacted any.
func valueBytes(ctx context.Context, store *controlplane.Datastore) (size int64, err error) {
	client, err := clientv3.New(clientv3.Config{Endpoints: store.ClientURLs(), TLS: store.ClientTLS()})
	if err != nil {
		return 0, err
	}
	defer func() { _ = client.Close() }() // it has only read
	now, err := client.Get(ctx, "revision")
	if err != nil {
		return 0, err
	}
	for resp := range client.Watch(ctx, "", clientv3.WithPrefix(), clientv3.WithRev(1)) {
		if err := resp.Err(); err != nil {
			return 0, fmt.Errorf("read all versions: %w", err)
		}
		for _, event := range resp.Events {
			size += int64(len(event.Kv.Value))
		}
		if n := len(resp.Events); n > 0 && resp.Events[n-1].Kv.ModRevision >= now.Header.Revision {
			return size, nil
		}
	}
	return 0, fmt.Errorf("read all versions: %w", ctx.Err())
}

// storeBytes is the allocated space of a member's store, without the WAL. The member must have stopped: until then,
// SQLite's -wal file has whatever has come since the last checkpoint. Only files with the prefix count.
func storeBytes(dataDir, prefix string) (size int64, err error) {
	err = filepath.WalkDir(filepath.Join(dataDir, "member", "snap"), func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() || !strings.Contains(path, filepath.Join("snap", prefix)) {
			return err
		}
		var stat syscall.Stat_t
		err = syscall.Stat(path, &stat)
		size += stat.Blocks * 512
		return err
	})
	return size, err
}

// spaceMarkdown is the table of the medians of space.
func (r *results) spaceMarkdown() string {
	var b strings.Builder
	b.WriteString("| store | all versions of all values MB | store MB | store against its values | store after a compaction MB | of which history of objects MB |\n")
	b.WriteString("| --- | --- | --- | --- | --- | --- |\n")
	for _, kind := range r.stores {
		fmt.Fprintf(&b, "| %s | %.1f | %.1f | %.2f | %.1f | %.1f |\n", kind,
			median(r.spaces[kind], func(s space) float64 { return float64(s.values) / 1e6 }),
			median(r.spaces[kind], func(s space) float64 { return float64(s.store) / 1e6 }),
			median(r.spaces[kind], func(s space) float64 { return float64(s.store) / float64(s.values) }),
			median(r.spaces[kind], func(s space) float64 { return float64(s.compacted) / 1e6 }),
			median(r.spaces[kind], func(s space) float64 { return float64(s.history) / 1e6 }))
	}
	return b.String()
}
