// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package options

import "strings"

// The table says in two ways that etcd lacks an option: by its section, and by the end of its help.
const (
	snapshotsTitle = "Snapshots"
	notInEtcd      = "Not in etcd."
)

// OwnArguments says for each argument of a command line whether it is a flag that etcd lacks, or the value of one.
func OwnArguments(args []string) []bool {
	known, own := map[string]option{}, map[string]bool{}
	for _, s := range new(Config).sections() {
		for _, o := range s.options {
			known[o.name] = o
			own[o.name] = s.title == snapshotsTitle || strings.HasSuffix(o.help, notInEtcd)
		}
	}
	isOwn := make([]bool, len(args))
	for i := 0; i < len(args); i++ {
		name, _, hasValue := strings.Cut(strings.TrimLeft(args[i], "-"), "=")
		o, isKnown := known[name]
		if !isKnown || !strings.HasPrefix(args[i], "-") {
			continue
		}
		isOwn[i] = own[name]
		valueFollows := !hasValue && !isBool(o.value) && i+1 < len(args)
		if valueFollows {
			i++
			isOwn[i] = own[name]
		}
	}
	return isOwn
}
