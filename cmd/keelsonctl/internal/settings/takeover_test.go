// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package settings

import (
	"errors"
	"slices"
	"testing"
)

func TestFindAfterTakeover(t *testing.T) {
	const (
		runsKeelson = "[Service]\nExecStart=\nExecStart=/usr/bin/keelson --name a\n"
		otherUnit   = "/etc/systemd/system/store.service"
		enabled     = "/etc/systemd/system/multi-user.target.wants/etcd.service"
		ownData     = "/var/lib/keelson/data/member/snap/keelson.db"
	)
	dropIn := DropIn(etcdUnit, ProgramDropIn)
	for name, test := range map[string]struct {
		files map[string]string
		want  string
	}{
		"by the command":     {map[string]string{debianUnit: debianText, dropIn: runsKeelson}, debianUnit},
		"by hand":            {map[string]string{debianUnit: runsKeelson}, debianUnit},
		"another name":       {map[string]string{otherUnit: debianText, DropIn("store.service", ProgramDropIn): runsKeelson}, otherUnit},
		"both have run":      {map[string]string{debianUnit: runsKeelson, enabled: "", ownData: ""}, debianUnit},
		"the unit is gone":   {map[string]string{dropIn: runsKeelson}, dropIn},
		"moved":              {map[string]string{debianUnit: debianText, dropIn: runsKeelson, ownData: ""}, packagesFile},
		"moved and removed":  {map[string]string{dropIn: runsKeelson, enabled: "", ownData: ""}, packagesFile},
		"keelson's own unit": {map[string]string{DropIn(KeelsonUnit, ProgramDropIn): runsKeelson}, packagesFile},
	} {
		test.files[packagedUnit] = sample(t, "systemd/keelson.service")
		test.files[packagesFile] = "ETCD_SNAPSHOT_SCHEDULE=@hourly"
		root := newMachine(t, test.files)
		if got := Find(string(root)); !slices.Equal(got, []string{root.path(test.want)}) {
			t.Errorf("%s: got %q, want %s", name, got, test.want)
		}
		if _, err := root.read(root.path(test.want)); errors.Is(err, ErrUnitRemoved) != (test.want == dropIn) {
			t.Errorf("%s: %v", name, err)
		}
	}
}
