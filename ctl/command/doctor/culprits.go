// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package doctor

import (
	"context"

	"keelson.io/keelson/ctl/connect"
	"keelson.io/keelson/etcdapi/objectspb"
)

const (
	culpritCheck = "culprit"
	passRoot     = "Pass --user with a user that has the root role."
)

// checkCulprits names who fills the store or a limit, and objects in a loop. It asks all members, because their quotas
// and limits may differ, and names each culprit once.
func (c *clusterChecker) checkCulprits(ctx context.Context) {
	answers := make([]*objectspb.CulpritsResponse, len(c.Members))
	errs := make([]error, len(c.Members))
	c.each(len(c.Members), func(i int) {
		if p := c.Members[i]; p.status != nil && p.Server != "etcd" && !p.status.IsLearner { // a learner refuses
			answers[i], errs[i] = c.askCulprits(ctx, p.Endpoint)
		}
	})
	named := map[[2]string]bool{}
	for i, p := range c.Members {
		if err := errs[i]; err != nil {
			c.add(notExamined(culpritCheck, p.Name, err))
		}
		for _, found := range answers[i].GetCulprits() {
			if id := [2]string{found.Kind, found.Name}; !named[id] {
				named[id] = true
				f := finding{levelWarning, culpritCheck, "", found.Text, found.Advice}
				if found.Refused {
					f.Level = levelError
				}
				c.add(f)
			}
		}
	}
}

// notExamined is the finding of a check whose question about all keys a member has not answered.
func notExamined(check, member string, err error) finding {
	f := finding{levelWarning, check, member, "not checked: " + connect.Reason(err), "Run doctor again."}
	if connect.Refused(err) {
		f.Do = passRoot
	}
	return f
}

func (c *clusterChecker) askCulprits(ctx context.Context, endpoint string) (*objectspb.CulpritsResponse, error) {
	conn, err := c.client.Dial(endpoint)
	if err != nil {
		return nil, err
	}
	defer func() { _ = conn.Close() }() // nothing was written
	return connect.Within(ctx, c.Connection.CommandTimeout, func(ctx context.Context) (*objectspb.CulpritsResponse, error) {
		return objectspb.NewSpaceClient(conn).Culprits(ctx, &objectspb.CulpritsRequest{Key: []byte{0}, RangeEnd: []byte{0}})
	})
}
