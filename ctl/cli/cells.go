// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"strings"
	"time"

	"github.com/dustin/go-humanize"
	"k8s.io/apimachinery/pkg/util/duration"
)

// Age returns the time since t in kubectl's form, such as 5d or 3h20m.
func Age(t time.Time) string { return duration.HumanDuration(time.Since(t)) }

// ResourceName returns a resource in kubectl's form, such as deployments.apps.
func ResourceName(group, resource string) string {
	if group == "" {
		return resource
	}
	return resource + "." + group
}

// Size is like humanize.IBytes, without the space, so that a cell is one word.
func Size(n float64) string { return strings.ReplaceAll(humanize.IBytes(uint64(n)), " ", "") }
