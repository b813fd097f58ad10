// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package main

import (
	"errors"
	"fmt"
	"os/exec"
	"slices"
	"strconv"
	"strings"
)

// megabytesDuring returns what the members send to each other during some work. Clients use no network device.
func (c *sickCluster) megabytesDuring(work func() error) (float64, error) {
	before, err := c.sentBytes()
	if err != nil {
		return 0, err
	}
	workErr := work()
	after, err := c.sentBytes()
	return float64(after-before) / 1e6, errors.Join(workErr, err)
}

// sentBytes includes the packets that a fault drops. The devices outlast the members' processes.
func (c *sickCluster) sentBytes() (sum int64, _ error) {
	for _, m := range c.members {
		said, err := exec.Command("ip", "netns", "exec", m.namespace, "cat", "/sys/class/net/eth0/statistics/tx_bytes").CombinedOutput()
		sent, parseErr := strconv.ParseInt(strings.TrimSpace(string(said)), 10, 64)
		if err := errors.Join(err, parseErr); err != nil {
			return 0, fmt.Errorf("count the bytes that %s has sent: %w", m.name, err)
		}
		sum += sent
	}
	return sum, nil
}

// floods says that the members of a peer have sent clearly more than those of the first one, in all runs. It leaves
// room for the clients' own traffic, which a cluster that fails their requests does not have.
func (r seedResult) floods(peer int) bool {
	const megabytesPerSecond = 0.3
	usual := megabytesPerSecond * r.schedule.repaired().Seconds()
	asGood := func(run []runResult) bool { return run[peer].megabytes <= 2*run[0].megabytes+usual }
	return !slices.ContainsFunc(r.runs, asGood)
}

// flooders returns the peers of which floods holds.
func (r seedResult) flooders() (peers []int) {
	for peer := range r.runs[0] {
		if r.floods(peer) {
			peers = append(peers, peer)
		}
	}
	return peers
}

// megabytes returns what the members of a peer have sent, in each run.
func (r seedResult) megabytes(peer int) (all []float64) {
	for _, run := range r.runs {
		all = append(all, run[peer].megabytes)
	}
	return all
}
