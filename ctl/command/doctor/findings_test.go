// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package doctor

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/spf13/pflag"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"keelson.io/keelson/ctl/cli"
	"keelson.io/keelson/datadir"
	"keelson.io/keelson/test/harness"
)

// find returns the findings of a check.
func (e *examination) find(check string) (found []finding) {
	for _, f := range e.Findings {
		if f.Check == check {
			found = append(found, f)
		}
	}
	return found
}

// TestSharedAddress examines a cluster whose members all advertise the address of one of them.
func TestSharedAddress(t *testing.T) {
	server := harness.Start(t, harness.Keelson, harness.Options{})
	list, err := server.Client(t).MemberList(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	var a cli.Env
	a.Connection.AddFlags(pflag.NewFlagSet("", pflag.ContinueOnError))
	client, err := a.Connection.Connect(t.Context(), server.URL())
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	c := &clusterChecker{Env: &a, examination: &examination{}, client: client}
	c.findMembers(t.Context(), []*pb.Member{
		list.Members[0],
		{ID: 7, Name: "x-lost", ClientURLs: []string{"http://127.0.0.1:1", server.URL()}},
		{ID: 8, Name: "y-misled", ClientURLs: []string{server.URL()}},
	})
	c.checkQuorum()
	for i, want := range []struct {
		id   uint64
		role string
	}{{list.Members[0].ID, roleLeader}, {7, roleDown}, {8, roleUnknown}} {
		if p := c.Members[i]; p.id != want.id || p.Role != want.role {
			t.Errorf("%s is %x, %s, want %x, %s", p.Name, p.id, p.Role, want.id, want.role)
		}
	}
	found := c.find("member")
	if len(found) != 2 || !strings.Contains(found[0].Text, "does not answer at http://127.0.0.1:1:") ||
		!strings.Contains(found[1].Do, "--advertise-client-urls") {
		t.Errorf("the members: %+v", found)
	}
}

func TestQuorum(t *testing.T) {
	for _, test := range []struct {
		alive, down, unknown int
		level                level
		do                   string
	}{
		{1, 0, 0, levelOK, ""},
		{2, 0, 0, levelWarning, "Use an odd number"},
		{1, 1, 0, levelError, "accepts no writes"},
		{3, 0, 0, levelOK, ""},
		{2, 1, 0, levelWarning, "Bring back the members"},
		{1, 2, 0, levelError, "continue alone"},
		{0, 3, 0, levelError, "restore the cluster"},
		{1, 0, 2, levelWarning, "may be running"},
	} {
		c := &clusterChecker{examination: &examination{}}
		for range test.alive {
			c.Members = append(c.Members, &probedMember{Role: roleFollower, status: &pb.StatusResponse{Leader: 1}})
		}
		c.Members = append(c.Members, slices.Repeat([]*probedMember{{Role: roleDown}}, test.down)...)
		c.Members = append(c.Members, slices.Repeat([]*probedMember{{Role: roleUnknown}}, test.unknown)...)
		c.checkQuorum()
		if f := c.find("quorum")[0]; f.Level != test.level || !strings.Contains(f.Do, test.do) {
			t.Errorf("%d alive, %d down, %d unknown: %+v", test.alive, test.down, test.unknown, f)
		}
	}
}

func TestLag(t *testing.T) {
	c := &clusterChecker{examination: &examination{Members: []*probedMember{
		{Name: "n1", Role: roleFollower, Index: 1e7 - maxLag}, {Name: "n2", Role: roleLeader, Index: 1e7},
		{Name: "n3", Role: roleFollower, Index: 9e6}, {Name: "n4", Role: roleLearner}, {Name: "n5", Role: roleDown},
	}}}
	c.checkLag()
	if found := c.find("member"); len(found) != 1 || found[0].Of != "n3" || found[0].Text != "1,000,000 entries behind the leader" {
		t.Errorf("%+v", found)
	}
}

func TestCompareData(t *testing.T) {
	early, late := &probedMember{Name: "n1", Hash: "a", compacted: 10}, &probedMember{Name: "n2", Hash: "b", compacted: 20}
	wrong := &probedMember{Name: "n3", Hash: "c", compacted: 20}
	restarted := &probedMember{Name: "n4", Hash: "d", compacted: 30}
	for _, test := range []struct {
		members []*probedMember
		level   level
		text    string
	}{
		{[]*probedMember{late, late, late}, levelOK, "equal on 3 voting members at revision 30"},
		{[]*probedMember{early, late, late}, levelWarning, "they have compacted up to different revisions"},
		{[]*probedMember{late, late, restarted}, levelWarning, "the newest revision (30) is already compacted"},
		{[]*probedMember{early, late, wrong}, levelError, "n2 and n3 have different data"},
	} {
		if f := compareData(test.members, 30); f.Level != test.level || !strings.Contains(f.Text, test.text) {
			t.Errorf("want %s: %+v", test.text, f)
		}
	}
}

// TestDisks examines a member whose log has a disk of its own.
func TestDisks(t *testing.T) {
	wal, err := os.MkdirTemp("/dev/shm", "doctor-")
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, fs.ErrPermission) {
		t.Skipf("needs a second file system: %v", err)
	}
	if err != nil {
		t.Fatal(err)
	}
	defer os.RemoveAll(wal)
	e, dir := &examination{}, datadir.New(t.TempDir(), wal)
	e.machine(t.Context(), dir)
	if found := e.find("free space"); len(found) != 2 || found[0].Of != dir.Data || found[1].Of != wal {
		t.Errorf("the disks: %+v", found)
	}
	if f := measureSync(t.Context(), filepath.Join(wal, "missing")); f.Level != levelError || f.Do != "" {
		t.Errorf("another user does not help: %+v", f)
	}
}

// TestHangingDisk covers a disk that ends no call.
func TestHangingDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		recovers := make(chan finding)
		if f := unlessHangs("/data", func() finding { return <-recovers }); f.Level != levelError || f.Of != "/data" {
			t.Errorf("%+v", f)
		}
		close(recovers)
	})
}

// TestCorruptAdvice covers that the cluster accepts writes again before the member is replaced.
func TestCorruptAdvice(t *testing.T) {
	advice := alarmAdvice[pb.AlarmType_CORRUPT]
	steps := []int{strings.Index(advice, "Stop"), strings.Index(advice, "disarm"), strings.Index(advice, "replace")}
	if steps[0] < 0 || !slices.IsSorted(steps) {
		t.Errorf("the order is wrong: %s", advice)
	}
}
