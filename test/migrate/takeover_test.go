// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package migrate

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"go.etcd.io/bbolt"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"go.etcd.io/etcd/client/pkg/v3/types"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/server/v3/etcdserver/api/membership"
	"google.golang.org/protobuf/testing/protocmp"

	"keelson.io/keelson/datadir"
	"keelson.io/keelson/test/harness"
)

var versions = []harness.Kind{harness.Etcd35, harness.Etcd36, harness.Etcd}

// TestTakeOver starts keelson on the directories of a voter and a learner, which etcd left in order or not.
func TestTakeOver(t *testing.T) {
	t.Parallel()
	for _, version := range versions {
		for name, test := range map[string]struct {
			args []string
			end  func(*harness.Server)
		}{
			"stopped": {[]string{"--snapshot-count=50"}, (*harness.Server).Stop},
			// The store lacks what the log has since the last snapshot, the end of the compaction among it.
			"killed": {[]string{"--snapshot-count=100", "--backend-batch-interval=1h"}, (*harness.Server).Kill},
		} {
			t.Run(fmt.Sprint(version, "/", name), func(t *testing.T) {
				t.Parallel()
				ctx := limited(t)
				voter := harness.New(t, version, harness.Options{Name: "m1", Args: test.args}).WithArgs("--bcrypt-cost=4", "--wal-dir="+t.TempDir())
				voter.Restart()
				members := harness.Members{voter}
				learner := members.Add(t, "m2", func(c clientv3.Cluster, url string) error {
					_, err := c.MemberAddAsLearner(ctx, []string{url})
					return err
				}).WithArgs("--wal-dir=" + t.TempDir())
				learner.Run()
				fill(ctx, t, voter)
				awaitNames(ctx, t, voter, 2)
				want := contentOf(ctx, t, voter)
				for _, s := range []*harness.Server{learner, voter} {
					test.end(s)
					if version == harness.Etcd {
						dropSnapshots(t, s) // etcd 3.8 writes none
					}
					s.Become(harness.Keelson).Run()
				}
				wantContent(ctx, t, voter, want)
				promote(ctx, t, voter)
				want = contentOf(ctx, t, voter)
				want.Member = contentOf(ctx, t, learner).Member
				wantContent(ctx, t, learner, want)
			})
		}
	}
}

// TestTakeOverOfOldMembers takes over from an etcd before 3.5.20. Its store has each member as it was added, whatever
// has changed since.
func TestTakeOverOfOldMembers(t *testing.T) {
	t.Parallel()
	for name, args := range map[string][]string{"log": nil, "snapshot and log": {"--snapshot-count=4"}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			ctx := limited(t)
			voter := harness.Start(t, harness.Etcd35, harness.Options{Name: "m1", Args: args})
			members := harness.Members{voter}
			var added *clientv3.MemberAddResponse
			learner := members.Add(t, "m2", func(c clientv3.Cluster, url string) (err error) {
				added, err = c.MemberAddAsLearner(ctx, []string{url})
				return err
			})
			learner.Run()
			c := voter.Client(t)
			for promoted := false; !promoted; {
				pause(ctx, t, "the learner is promoted")
				_, err := c.MemberPromote(ctx, added.Member.ID)
				promoted = err == nil || errors.Is(err, rpctypes.ErrMemberNotLearner) // the answer came late
			}
			moved := strings.Replace(learner.PeerURL(), "127.0.0.1", "localhost", 1)
			if _, err := c.MemberUpdate(ctx, added.Member.ID, []string{moved}); err != nil {
				t.Fatal(err)
			}
			awaitNames(ctx, t, voter, 2)
			want, err := c.MemberList(ctx)
			if err != nil {
				t.Fatal(err)
			}
			old, err := json.Marshal(membership.Member{
				ID:             types.ID(added.Member.ID),
				RaftAttributes: membership.RaftAttributes{PeerURLs: added.Member.PeerURLs, IsLearner: true},
			})
			if err != nil {
				t.Fatal(err)
			}
			for _, s := range []*harness.Server{voter, learner} {
				s.Stop()
				editStore(t, datadir.New(s.DataDir(), ""), func(tx *bbolt.Tx) error {
					return tx.Bucket([]byte("members")).Put([]byte(types.ID(added.Member.ID).String()), old)
				})
				s.Become(harness.Keelson).Run()
			}
			learner.WaitReady()
			put(t, learner, 1, 10) // which a learner refuses
			got, err := learner.Client(t).MemberList(ctx)
			if err != nil {
				t.Fatal(err)
			}
			if diff := cmp.Diff(want.Members, got.Members, protocmp.Transform()); diff != "" {
				t.Errorf("members: (-etcd +keelson)\n%s", diff)
			}
		})
	}
}

// TestTakeOverWithoutV2Data takes over from an etcd that serves the v2 API, too. Its log has the reads of health
// checks. It may have had data until somebody followed the advice of the refusal.
func TestTakeOverWithoutV2Data(t *testing.T) {
	t.Parallel()
	for name, use := range map[string]func(*testing.T, *harness.Server){
		"health checks": func(*testing.T, *harness.Server) {}, // by harness.Start
		"deleted data": func(t *testing.T, s *harness.Server) {
			requestV2(t, s, http.MethodPut)
			requestV2(t, s, http.MethodDelete)
			s.Stop()
			s.WithArgs("--snapshot-count=1").Restart()
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := harness.Start(t, harness.Etcd35, harness.Options{Name: "m1", Env: []string{"ETCD_ENABLE_V2=true"}})
			put(t, s, 1, 10)
			use(t, s)
			s.Stop()
			s.Become(harness.Keelson).Restart()
		})
	}
}

// TestTakeOverWithoutRemovedMember takes over from an etcd whose log has new peer URLs for a member that had been
// removed. etcd refuses such a change when it applies the entry.
func TestTakeOverWithoutRemovedMember(t *testing.T) {
	t.Parallel()
	s := harness.Start(t, harness.Etcd, harness.Options{Name: "m1"})
	c, urls := s.Client(t), []string{"http://127.0.0.1:1"}
	added, err := c.MemberAddAsLearner(t.Context(), urls)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := c.MemberRemove(t.Context(), added.Member.ID); err != nil {
		t.Fatal(err)
	}
	if _, err := c.MemberUpdate(t.Context(), added.Member.ID, urls); !errors.Is(err, rpctypes.ErrMemberNotFound) {
		t.Fatalf("etcd updates a removed member: %v", err)
	}
	s.Stop()
	s.Become(harness.Keelson).Restart() // which needs all voters
}

// dropSnapshots removes the .snap files of a server.
func dropSnapshots(t *testing.T, s *harness.Server) {
	t.Helper()
	files, err := filepath.Glob(filepath.Join(datadir.New(s.DataDir(), "").Snap(), "*.snap"))
	if err != nil || len(files) == 0 {
		t.Fatalf("snapshots %v, %v", files, err)
	}
	for _, path := range files {
		if err := os.Remove(path); err != nil {
			t.Fatal(err)
		}
	}
}

// awaitNames waits until n members have told their names.
func awaitNames(ctx context.Context, t *testing.T, s *harness.Server, n int) {
	t.Helper()
	c := rootClient(ctx, t, s)
	for {
		list, err := c.MemberList(ctx)
		if err != nil {
			t.Fatal(err)
		}
		named := 0
		for _, m := range list.Members {
			if m.Name != "" {
				named++
			}
		}
		if named == n {
			return
		}
		pause(ctx, t, "all members have names")
	}
}

// promote gives a learner a vote as soon as it has caught up.
func promote(ctx context.Context, t *testing.T, voter *harness.Server) {
	t.Helper()
	c := rootClient(ctx, t, voter)
	list, err := c.MemberList(ctx)
	if err != nil {
		t.Fatal(err)
	}
	for _, m := range list.Members {
		for m.IsLearner {
			if _, err = c.MemberPromote(ctx, m.ID); err == nil {
				return
			}
			pause(ctx, t, fmt.Sprint("the learner is promoted: ", err))
		}
	}
	t.Fatal("there is no learner")
}

// pause waits before another look at a condition.
func pause(ctx context.Context, t *testing.T, condition string) {
	t.Helper()
	select {
	case <-ctx.Done():
		t.Fatalf("not in time: %s", condition)
	case <-time.After(20 * time.Millisecond):
	}
}
