// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package doctor

import (
	"slices"
	"strings"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/protobuf/encoding/prototext"

	"keelson.io/keelson/ctl/cli"
	"keelson.io/keelson/raftlog/health"
)

const statusCheck = "status"

// checkStatusErrors reports the errors in the members' statuses. It comes after the checks of health and alarms, which
// have better words for some of them.
func (c *clusterChecker) checkStatusErrors() {
	for _, p := range slices.Concat(c.Members, c.unlisted) {
		for _, text := range p.status.GetErrors() {
			f := finding{levelError, statusCheck, p.Name, cli.Printable(text), statusAdvice(text)}
			if !c.explained(p, text) && !slices.Contains(c.Findings, f) {
				c.add(f)
			}
		}
	}
}

// explained says whether another check has reported an error of a member's status.
func (c *clusterChecker) explained(p *probedMember, text string) bool {
	for _, cause := range health.Causes {
		if text == cause.Message() {
			return slices.Contains(c.Findings, sickFinding(p, cause))
		}
	}
	// The spaces in an alarm's text differ between programs, so texts can't be compared.
	var alarm pb.AlarmMember
	if err := prototext.Unmarshal([]byte(text), &alarm); err != nil {
		return false
	}
	return slices.Contains(c.Findings, c.alarmFinding(&alarm))
}

func statusAdvice(text string) string {
	switch {
	case text == rpctypes.ErrNoLeader.Error():
		return "Check that a majority of the members is running, and that this member can reach them."
	case strings.Contains(text, "free disk space"):
		return "Free up space on this member's disk. See docs/troubleshooting.md#the-disk-is-full."
	}
	return "Check this member's server log, and look up the message in docs/troubleshooting.md."
}
