// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package snapshot

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/dustin/go-humanize/english"

	"keelson.io/keelson/ctl/cli"
	"keelson.io/keelson/registry"
	"keelson.io/keelson/repair"
)

// namedUnchecked is how many unchecked values a report names.
const namedUnchecked = 20

// describeUnchecked reports the large values of a bbolt file that nothing could check. Secrets come first, because a
// wrong byte in them is the hardest to notice.
func describeUnchecked(keys []string) string {
	if len(keys) == 0 {
		return ""
	}
	counts := map[string]int{}
	var secrets, others []string
	for _, key := range keys {
		resource := "other"
		if k, ok := registry.Parse(key); ok {
			resource = cli.ResourceName(k.Group, k.Resource)
		}
		counts[resource]++
		if resource == "secrets" {
			secrets = append(secrets, key)
		} else {
			others = append(others, key)
		}
	}
	var b strings.Builder
	fmt.Fprintf(&b, "\nNothing could check %s, because bbolt has no checksums. If the file has been through\n"+
		"a power cut, such a value may contain a block of other data.\n", english.Plural(len(keys), "large value", ""))
	if len(keys) > namedUnchecked { // else the keys say it all
		byResource := cli.Table{Header: []string{"RESOURCE", "UNCHECKED"}}
		for _, resource := range slices.Sorted(maps.Keys(counts)) {
			byResource.Rows = append(byResource.Rows, []string{resource, fmt.Sprint(counts[resource])})
		}
		_ = byResource.Write(&b) // a strings.Builder never fails
	}
	b.WriteString("The keys are:\n")
	for _, key := range slices.Concat(secrets, others)[:min(len(keys), namedUnchecked)] {
		fmt.Fprintf(&b, "  %.300q\n", key)
	}
	if len(keys) > namedUnchecked {
		fmt.Fprintf(&b, "  and %d more, which -o json lists\n", len(keys)-namedUnchecked)
	}
	fmt.Fprintf(&b, "A snapshot that the WAL reaches is the safer source (see %s#find-a-snapshot).\n"+
		"Without a snapshot, apply these objects again from their sources, or check that they work.\n", repair.Runbook)
	return b.String()
}
