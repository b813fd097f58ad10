// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package doctor

import (
	"crypto/x509"
	"crypto/x509/pkix"
	"net"
	"strings"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"keelson.io/keelson/ctl/cli"
)

func TestProgressOfLearners(t *testing.T) {
	for _, test := range []struct {
		from, to, goal uint64
		level          level
		text, do       string
	}{
		{100, 300, 1300, levelOK, "has 23% of the raft log and needs about 10s for the rest", ""},
		{300, 300, 1300, levelWarning, "has 23% of the raft log and is making no progress", "receiving a snapshot"},
		{1290, 1300, 1300, levelOK, "has 100% of the raft log", ""},
		{0, 0, 0, levelOK, "has 0% of the raft log", ""},
		{1e7 - 50000, 1e7 - 10000, 1e7, levelOK, "has 100% of the raft log and needs about 1s for the rest", ""},
	} {
		f := progressOf(&probedMember{Name: "n4", Index: test.to}, test.from, test.goal)
		if f.Level != test.level || f.Text != test.text || !strings.Contains(f.Do, test.do) {
			t.Errorf("from %d to %d of %d: %+v", test.from, test.to, test.goal, f)
		}
	}
}

func TestExamineChain(t *testing.T) {
	now := time.Now()
	cert := func(name string, days time.Duration) *x509.Certificate {
		return &x509.Certificate{
			Subject: pkix.Name{CommonName: name}, NotBefore: now.Add(-365 * 24 * time.Hour), NotAfter: now.Add(days * 24 * time.Hour),
			IPAddresses: []net.IP{net.IPv4(10, 0, 0, 1)},
		}
	}
	short := cert("short", 0)
	short.NotBefore, short.NotAfter = now.Add(-time.Hour), now.Add(time.Hour)
	for _, test := range []struct {
		name  string
		chain []*x509.Certificate
		host  string
		level level
		text  string
	}{
		{"good", []*x509.Certificate{cert("leaf", 365), cert("ca", 3650)}, "10.0.0.1", levelOK, "CN=leaf expires in 365d"},
		{"short", []*x509.Certificate{short}, "10.0.0.1", levelOK, "CN=short expires in 60m"},
		{"soon", []*x509.Certificate{cert("leaf", 20)}, "10.0.0.1", levelWarning, "CN=leaf expires in 20d"},
		{"authority", []*x509.Certificate{cert("leaf", 365), cert("ca", 2)}, "10.0.0.1", levelError, "CN=ca expires in 2d"},
		{"over", []*x509.Certificate{cert("leaf", -3)}, "10.0.0.1", levelError, "CN=leaf expired 3d ago"},
		{"other host", []*x509.Certificate{cert("leaf", 365)}, "10.0.0.2", levelError, "certificate is valid for 10.0.0.1, not 10.0.0.2"},
	} {
		f := examineChain(test.chain, test.host, now)
		if f.Level != test.level || !strings.Contains(f.Text, test.text) {
			t.Errorf("%s: %+v", test.name, f)
		}
	}
}

// TestVersionsOfKeelson has releases that are compatible with the same etcd.
func TestVersionsOfKeelson(t *testing.T) {
	for other, warnings := range map[string]int{"0.1.0": 1, "0.2.0": 0, "": 0} {
		up := &pb.StatusResponse{}
		c := &clusterChecker{examination: &examination{Members: []*probedMember{
			{Version: "3.7.5", Keelson: "0.2.0", status: up}, {Version: "3.7.5", Keelson: other, status: up},
		}}}
		c.checkVersions()
		if len(c.Findings) != warnings {
			t.Errorf("beside %q, the findings are %+v", other, c.Findings)
		}
	}
}

// TestDoctorText looks at a result of three members on a narrow terminal and in a pipe.
func TestDoctorText(t *testing.T) {
	up := &pb.StatusResponse{}
	e := &examination{
		Members: []*probedMember{
			{Name: "n1", Server: "keelson", Keelson: "0.2.0", Version: "3.7.5", Role: roleLeader, Revision: 18234, Hash: "5d0c1f3a", status: up},
			{Name: "a-long-name", Server: "etcd", Version: "3.6.12", Role: roleFollower, Revision: 18234, Hash: "5d0c1f3a", status: up},
			{Name: "n3", Role: roleDown},
		},
		Findings: []finding{
			{levelOK, "clock", "n1", "agrees", ""},
			{levelOK, "alarm", "", "none", ""},
			{levelOK, "clock", "n2", "agrees", ""},
			{levelError, "member", "n3", "does not answer at http://10.0.0.3:2379: connection refused", "Start it, or check the network."},
		},
	}
	wide := e.text(cli.Unbroken)
	if !strings.Contains(wide, "\nrole      leader      follower    down\n") || !strings.Contains(wide, "\nok       clock n1, n2: agrees\nok       alarm: none\n") ||
		!strings.Contains(wide, "\nerror    member n3: does not answer at http://10.0.0.3:2379: connection refused\n           Start it,") ||
		!strings.HasSuffix(wide, "\n1 error, 0 warnings\n") {
		t.Errorf("in a pipe:\n%s", wide)
	}
	if !strings.Contains(wide, "\nkeelson   0.2.0       -           -\n") {
		t.Errorf("the versions of keelson are missing:\n%s", wide)
	}
	for width := 30; width < 100; width++ {
		for line := range strings.Lines(e.text(width)) {
			if len([]rune(line)) > width+1 {
				t.Errorf("%d columns: %q", width, line)
			}
		}
	}
}
