// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package doctor

import (
	"context"
	"fmt"
	"strings"

	"github.com/dustin/go-humanize"
	"github.com/dustin/go-humanize/english"

	"keelson.io/keelson/ctl/connect"
	"keelson.io/keelson/etcdapi/objectspb"
	"keelson.io/keelson/metrics"
)

const memoryLimitCheck = "memory"

// The numbers of "Memory" in docs/operations.md.
const (
	memberBytes = 300e6
	objectBytes = 1e3
	pageFactor  = 1.5
	// pageObjects is the size of the pages in which kube-apiserver fills its watch cache, and checks it.
	pageObjects = 10_000
)

// checkMemoryLimits compares the members' limits with what their store needs. What a member has used so far does not
// tell, because kube-apiserver may not have listed from this member yet.
func (c *clusterChecker) checkMemoryLimits(ctx context.Context) {
	found := make([][]finding, len(c.Members))
	c.each(len(c.Members), func(i int) {
		p := c.Members[i]
		limit := p.metrics.value("keelson_memory_limit_bytes")
		if limit == 0 || p.status.IsLearner { // a learner refuses the call
			return
		}
		needs, err := c.askMemoryNeeds(ctx, p.Endpoint)
		if err != nil {
			found[i] = []finding{notExamined(memoryLimitCheck, p.Name, err)}
			return
		}
		found[i] = needs.examine(p.Name, uint64(limit))
	})
	for _, f := range found {
		c.add(f...)
	}
}

func (c *clusterChecker) askMemoryNeeds(ctx context.Context, endpoint string) (*memoryNeeds, error) {
	conn, err := c.client.Dial(endpoint)
	if err != nil {
		return nil, err
	}
	defer func() { _ = conn.Close() }() // nothing was written
	needs := new(memoryNeeds)
	for key := []byte{0}; len(key) > 0; {
		answer, err := connect.Within(ctx, c.Connection.CommandTimeout, func(ctx context.Context) (*objectspb.UsageResponse, error) {
			return objectspb.NewObjectsClient(conn).Usage(ctx, &objectspb.UsageRequest{Key: key, RangeEnd: []byte{0}})
		})
		if err != nil {
			return nil, err
		}
		for _, u := range answer.Usages {
			needs.add(u)
		}
		key = answer.NextKey
	}
	return needs, nil
}

// memoryNeeds is what a member's memory depends on.
type memoryNeeds struct {
	objects       int64
	last, largest listPage
}

// listPage is one response to kube-apiserver.
type listPage struct {
	resource       string
	objects, bytes int64
}

// add takes the next neighbouring objects, in the order of keys, and divides them into pages as kube-apiserver does.
func (n *memoryNeeds) add(u *objectspb.Usage) {
	n.objects += u.Objects
	if u.Resource == metrics.OtherLabel { // kube-apiserver does not list these keys
		return
	}
	resource := strings.TrimSuffix(u.Resource+"."+u.Group, ".")
	for left := u.Objects; left > 0; {
		if n.last.resource != resource || n.last.objects == pageObjects {
			n.last = listPage{resource: resource}
		}
		fitting := min(left, pageObjects-n.last.objects)
		left -= fitting
		n.last.objects += fitting
		n.last.bytes += u.Bytes * fitting / u.Objects
		if n.last.bytes > n.largest.bytes {
			n.largest = n.last
		}
	}
}

// examine warns of a member's limit if it is too low. A member does not know the versions of its clients, so the
// warning counts a whole page, and says what is enough if all pages are streamed.
func (n *memoryNeeds) examine(member string, limit uint64) []finding {
	withStreams := uint64(memberBytes + objectBytes*float64(n.objects))
	needed := withStreams + uint64(pageFactor*float64(n.largest.bytes))
	if limit >= needed {
		return nil
	}
	text := fmt.Sprintf("the memory limit of %s is too low for this store of %s",
		humanize.IBytes(limit), english.Plural(int(n.objects), "object", ""))
	advice := fmt.Sprintf("Give the container, the systemd unit or the machine at least %d MiB of memory, "+
		"or the kernel may kill the member (OOMKilled).", needed>>20+1)
	if n.largest.bytes > 0 {
		text += fmt.Sprintf(". Before Kubernetes 1.37, kube-apiserver lists %s of %s in a single response when it starts, "+
			"and since 1.34 also every 5 to 7.5 minutes", humanize.IBytes(uint64(n.largest.bytes)), n.largest.resource)
		advice += fmt.Sprintf(" If every kube-apiserver is 1.37 or later, the lists are streamed, and %d MiB is enough.", withStreams>>20+1)
	}
	return []finding{{levelWarning, memoryLimitCheck, member, text, advice + " See docs/operations.md#memory."}}
}
