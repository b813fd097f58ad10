// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package options

import "strings"

// The table says in two ways that etcd lacks an option: by its section, and by the end of its help.
const (
	snapshotsTitle = "Snapshots"
	notInEtcd      = "Not in etcd."
)

func markOwn(sections []section) []section {
	for _, s := range sections {
		for i, o := range s.options {
			s.options[i].own = s.title == snapshotsTitle || strings.HasSuffix(o.help, notInEtcd)
		}
	}
	return sections
}

// OwnArguments says for each argument of a command line whether it is a flag that etcd lacks, or the value of one.
func OwnArguments(args []string) []bool {
	known := map[string]option{}
	for _, o := range newCommandLine().options {
		known[o.name] = o
	}
	isOwn := make([]bool, len(args))
	for i := 0; i < len(args); i++ {
		name, _, hasValue := strings.Cut(strings.TrimLeft(args[i], "-"), "=")
		o, isKnown := known[name]
		if !isKnown || !strings.HasPrefix(args[i], "-") {
			continue
		}
		isOwn[i] = o.own
		valueFollows := !hasValue && !isBool(o.value) && i+1 < len(args)
		if valueFollows {
			i++
			isOwn[i] = o.own
		}
	}
	return isOwn
}
