// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package options

import (
	"strings"
	"testing"
)

func TestOwnArguments(t *testing.T) {
	for line, want := range map[string]string{
		"etcd --name=n1 --overrule-successor=ab --snapshot-count=1": "etcd --name=n1 --snapshot-count=1",
		"etcd --snapshot-dir /b --name n1":                          "etcd --name n1",
		"etcd -auto-join --name n1":                                 "etcd --name n1",
		"etcd --name --auto-join":                                   "etcd --name --auto-join",
		"etcd --name auto-join --unknown --scrub-interval":          "etcd --name auto-join --unknown",
	} {
		args := strings.Fields(line)
		var left []string
		for i, own := range OwnArguments(args) {
			if !own {
				left = append(left, args[i])
			}
		}
		if got := strings.Join(left, " "); got != want {
			t.Errorf("%s: etcd gets %q, want %q", line, got, want)
		}
	}
}
