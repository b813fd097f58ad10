// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package doctor

import (
	"slices"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"keelson.io/keelson/raftlog/health"
)

func TestStatusErrors(t *testing.T) {
	const reserve = "keelson: free disk space is below the reserve (--disk-reserve-bytes)"
	alarm := &pb.AlarmMember{MemberID: 2, Alarm: pb.AlarmType_NOSPACE}
	for name, test := range map[string]struct{ errors, want []string }{
		"none":               {},
		"known":              {[]string{"etcdserver: no leader", reserve}, []string{"etcdserver: no leader", reserve}},
		"unknown, twice":     {[]string{"new", "new"}, []string{"new"}},
		"control characters": {[]string{"a\x1b[2J\nb\u009b"}, []string{"a\ufffd[2J\ufffdb\ufffd"}},
		"reported sickness":  {[]string{health.Corrupt.Message(), reserve}, []string{reserve}},
		"reported alarm":     {[]string{alarm.String(), "memberID:2  alarm:NOSPACE "}, nil},
		"other alarm":        {[]string{"memberID:2 alarm:CORRUPT"}, []string{"memberID:2 alarm:CORRUPT"}},
	} {
		t.Run(name, func(t *testing.T) {
			p := &probedMember{Name: "n1", id: 1, status: &pb.StatusResponse{Errors: test.errors}}
			c := &clusterChecker{examination: &examination{Members: []*probedMember{p, {Name: "down", id: 2}}}}
			c.add(sickFinding(p, health.Corrupt), c.alarmFinding(alarm))
			c.checkStatusErrors()
			var got []string
			for _, f := range c.find(statusCheck) {
				got = append(got, f.Text)
				if f.Level != levelError || f.Of != p.Name {
					t.Errorf("%+v is no error of %s", f, p.Name)
				}
			}
			if !slices.Equal(got, test.want) {
				t.Errorf("got %q, want %q", got, test.want)
			}
		})
	}
}
