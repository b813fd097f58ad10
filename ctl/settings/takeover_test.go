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
	)
	dropIn := DropIn(etcdUnit, ProgramDropIn)
	for name, test := range map[string]struct {
		files map[string]string
		want  string
	}{
		"by the command":   {map[string]string{TakeoverFile: "etcd.service\n", debianUnit: debianText, dropIn: runsKeelson}, debianUnit},
		"typed by hand":    {map[string]string{TakeoverFile: "\n etcd.service \r\n", debianUnit: runsKeelson}, debianUnit},
		"another name":     {map[string]string{TakeoverFile: "store.service\n", otherUnit: runsKeelson}, otherUnit},
		"the unit is gone": {map[string]string{TakeoverFile: "etcd.service\n", dropIn: runsKeelson}, dropIn},
		"a static Pod":     {map[string]string{TakeoverFile: "the static Pod etcd\n"}, packagesFile},
		"two members":      {map[string]string{TakeoverFile: "etcd.service\n", debianUnit: runsKeelson, twoMembersFile: ""}, packagesFile},
		"moved":            {map[string]string{debianUnit: debianText, dropIn: runsKeelson}, packagesFile},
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

func TestFindAfterTakeoverOfSecondUnit(t *testing.T) {
	const eventsUnit = "/etc/systemd/system/etcd-events.service"
	for record, want := range map[string][]string{
		"etcd-events.service\n":               {eventsUnit, debianUnit},
		"etcd-events.service\netcd.service\n": {eventsUnit, debianUnit},
		"etcd.service\n":                      {debianUnit},
	} {
		root := newMachine(t, map[string]string{
			TakeoverFile: record, eventsUnit: debianText, debianUnit: debianText,
			"/etc/systemd/system/multi-user.target.wants/etcd.service": "",
		})
		if got := Find(string(root)); !slices.EqualFunc(got, want, func(a, b string) bool { return a == root.path(b) }) {
			t.Errorf("with the record %q: got %q, want %q", record, got, want)
		}
	}
}
