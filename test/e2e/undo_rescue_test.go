// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package e2e

import (
	"os"
	"path/filepath"
	"time"
)

// undoBesideOldRescue checks that only a successful --apply removes an old copy of etcd.
func undoBesideOldRescue(o operator) {
	temp := o.TempDir()
	rescue := filepath.Join(temp, "keelson-rescue-a1-5")
	snapshot := filepath.Join(rescue, "snapshot.db")
	check(o.T, os.Mkdir(rescue, 0o700))
	check(o.T, os.WriteFile(snapshot, nil, 0o600))
	check(o.T, os.Chtimes(snapshot, time.Time{}, time.Now().AddDate(0, 0, -8)))
	o.kubectl("create namespace rescue")
	o.kubectl("create configmap lost -n rescue")
	o.kubectl("delete configmap lost -n rescue")

	flags := " -n rescue --temp-dir " + temp
	o.keelsonctl("undelete cm/lost"+flags, 0)
	o.keelsonctl("undelete cm/lost --dry-run"+flags, 0)
	o.keelsonctl("undelete cm/lost --apply --dry-run"+flags, 0)
	o.keelsonctl("undelete cm/misspelt --apply"+flags, 1)
	_, err := os.Stat(snapshot)
	check(o.T, err)

	o.keelsonctl("undelete cm/lost --apply"+flags, 0, "removed "+rescue)
	if _, err := os.Stat(rescue); !os.IsNotExist(err) {
		o.Errorf("the old copy is still there: %v", err)
	}
}
