// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package doctor

import (
	"context"
	"errors"
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"keelson.io/keelson/ctl/connect"
	"keelson.io/keelson/raftlog/health"
)

const healthCheck = "health"

// checkHealth reports the members that say that they are sick. It sends a linearizable read to the other voters: an
// etcd never says so.
func (c *clusterChecker) checkHealth(ctx context.Context) {
	found := make([]finding, len(c.Members))
	c.each(len(c.Members), func(i int) {
		p := c.Members[i]
		switch cause := p.sickness(); {
		case cause != health.Well:
			found[i] = sickFinding(p, cause)
		case p.status != nil && !p.learner:
			found[i] = c.read(ctx, p)
		}
		p.sick = found[i].Level == levelError
	})
	c.add(slices.DeleteFunc(found, func(f finding) bool { return f.Check == "" })...)
}

// sickness returns what a member says of itself. Its status lacks a sickness with which it stays ready.
func (p *probedMember) sickness() health.Cause {
	if p.status == nil {
		return health.Well
	}
	exported := p.metrics.by("keelson_member_sick", "cause")
	for _, cause := range health.Causes {
		if exported[string(cause)] == 1 || slices.Contains(p.status.Errors, cause.Message()) {
			return cause
		}
	}
	if p.metrics.value("keelson_store_damaged") == 1 {
		return health.Corrupt
	}
	return health.Well
}

func sickFinding(p *probedMember, cause health.Cause) finding {
	return finding{levelError, healthCheck, p.Name, "the member is sick, because " + cause.Reason(), cause.Advice()}
}

// read sends a linearizable read to one member.
func (c *clusterChecker) read(ctx context.Context, p *probedMember) finding {
	_, err := connect.Within(ctx, c.Connection.CommandTimeout, func(ctx context.Context) (*pb.RangeResponse, error) {
		conn, err := c.client.Dial(p.Endpoint)
		if err != nil {
			return nil, err
		}
		defer func() { _ = conn.Close() }() // it has only read
		return pb.NewKVClient(conn).Range(ctx, &pb.RangeRequest{Key: []byte("health"), CountOnly: true})
	})
	// A member looks at permissions after the leader has confirmed the read.
	if err == nil || connect.Refused(err) {
		return finding{levelOK, healthCheck, p.Name, "answers a linearizable read", ""}
	}
	return finding{levelError, healthCheck, p.Name, "fails a linearizable read: " + connect.Reason(err),
		"Check that a majority of the members is running. " +
			"Then check this member's server log, its disk, and its network connection to the other members."}
}

// hashFailure says why a member has given no hash.
func hashFailure(p *probedMember, err error) finding {
	f := finding{levelWarning, "data", p.Name, "the hashes were not compared: " + connect.Reason(err), "Run doctor again."}
	switch {
	case status.Code(err) == codes.DataLoss:
		return sickFinding(p, health.Corrupt)
	case connect.Refused(err):
		f.Do = passRoot
	case errors.Is(err, context.Canceled):
		f.Text = "the hashes were not compared, because doctor was interrupted"
	case errors.Is(err, context.DeadlineExceeded), slices.Contains([]codes.Code{codes.DeadlineExceeded, codes.Unavailable}, status.Code(err)):
		f.Do = "Run doctor again. If this happens again, check the member's server log and the load on its disk."
	case !errors.Is(err, rpctypes.ErrCompacted):
		f.Level = levelError
		f.Do = "The member could not read its store. Check its server log and its disk."
	}
	return f
}
