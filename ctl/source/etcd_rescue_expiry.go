// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package source

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"keelson.io/keelson/internal/cmdline"
)

// rescueLifetime is how long saved files are kept in any case. After etcd's next compaction they are the only source
// of the old versions, and the rest of a mistake may show only days later.
const rescueLifetime = 7 * 24 * time.Hour

// ExpireRescues removes the old copies that undos have saved of an etcd, and says how to remove the others. Call it
// only after an undo has succeeded. fallback is the undo's --fallback.
func (o *Flags) ExpireRescues(fallback string) {
	inputs := []string{o.Snapshot, fallback}
	if o.hasEtcdWAL() {
		inputs = append(inputs, o.etcdWAL.Value.String())
	}
	var kept []string
	for _, r := range rescuesIn(o.TempDir) {
		path := cmdline.Quote(cmdline.Absolute(r.dir))
		// A copy that this undo has read may be needed for the next namespace, too.
		if time.Since(r.time) <= rescueLifetime || slices.ContainsFunc(inputs, r.contains) {
			kept = append(kept, path)
			continue
		}
		if err := os.RemoveAll(r.dir); err != nil {
			o.env.Warn(fmt.Sprintf("could not remove an old copy of etcd, which contains all Secrets: %v. Run: rm -r %s", err, path))
			continue
		}
		_, _ = fmt.Fprintf(o.env.Err, "removed %s, a copy of etcd that was over seven days old\n", path)
	}
	if len(kept) > 0 {
		_, _ = fmt.Fprintf(o.env.Err, "The saved copies of etcd contain all Secrets. When nothing else needs an undo, run: rm -r %s\n",
			strings.Join(kept, " "))
	}
}

// contains says whether a path is the rescue's directory, or is inside it.
func (r *rescue) contains(path string) bool {
	return path != "" && strings.HasPrefix(cmdline.Absolute(path)+"/", cmdline.Absolute(r.dir)+"/")
}
