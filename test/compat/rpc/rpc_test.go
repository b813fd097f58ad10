// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package rpc_test

import (
	"fmt"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"keelson.io/keelson/test/harness"
)

// Every method returns the same responses and errors on etcd and on keelson, for every field of its request.
func TestMethods(t *testing.T) {
	files, err := filepath.Glob("testdata/*.txt")
	if err != nil || len(files) == 0 {
		t.Fatalf("no scripts: %v", err)
	}
	seen := newCoverage()
	t.Run("scripts", func(t *testing.T) {
		for _, file := range files {
			t.Run(strings.TrimSuffix(filepath.Base(file), ".txt"), func(t *testing.T) {
				t.Parallel()
				play(t, file, seen)
			})
		}
		t.Run("same id", func(t *testing.T) {
			t.Parallel()
			want, got := addTwice(t, harness.Etcd, seen), addTwice(t, harness.Keelson, seen)
			if got != want {
				t.Errorf("a member that is added twice in a second\n--- etcd\n%s\n--- keelson\n%s", want, got)
			}
		})
	})
	if !t.Failed() {
		seen.check(t)
	}
}

// play runs a script on both servers step by step, and compares the results.
func play(t *testing.T, file string, seen *coverage) {
	s := readScript(t, file)
	etcd := newSession(t, harness.Etcd, s.args, seen)
	keelson := newSession(t, harness.Keelson, s.args, seen)
	for _, st := range s.steps {
		var want, got string
		var failed bool
		var both sync.WaitGroup
		both.Go(func() { want, failed = etcd.run(st) })
		both.Go(func() { got, _ = keelson.run(st) })
		both.Wait()
		if failed != st.fails {
			t.Errorf("%s:%d: %s\nexpected to fail: %v; etcd answers\n%s", file, st.line, st.text, st.fails, want)
		}
		if got != want {
			t.Errorf("%s:%d: %s\n--- etcd\n%s\n--- keelson\n%s", file, st.line, st.text, want, got)
		}
	}
}

// addTwice returns the error for a member whose id exists. The id is a hash of the member's URLs and the current
// second. A script can't promise that two calls fall into one second, so this tries until they have.
func addTwice(t *testing.T, kind harness.Kind, seen *coverage) string {
	s := newSession(t, kind, nil, seen)
	cluster := pb.NewClusterClient(s.conn(s.server))
	for port := 1; port <= 100; port++ {
		request := &pb.MemberAddRequest{PeerURLs: []string{fmt.Sprint("http://127.0.0.1:", port)}, IsLearner: true}
		began := time.Now().Unix()
		added, err := cluster.MemberAdd(t.Context(), request)
		if err != nil {
			t.Fatalf("%v: %v", kind, err)
		}
		if _, err = cluster.MemberAdd(t.Context(), request); err == nil {
			t.Fatalf("%v has added a member twice", kind)
		}
		if time.Now().Unix() == began {
			return s.errorLine(err)
		}
		if _, err := cluster.MemberRemove(t.Context(), &pb.MemberRemoveRequest{ID: added.Member.ID}); err != nil {
			t.Fatalf("%v: %v", kind, err)
		}
	}
	t.Fatalf("%v never answers two calls in one second", kind)
	return ""
}
