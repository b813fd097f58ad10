// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package doctor

import (
	"path/filepath"
	"strings"
	"testing"

	"keelson.io/keelson/datadir"
	"keelson.io/keelson/test/harness"
)

// TestReserveOfMember gives members a reserve that no disk has, in each way.
func TestReserveOfMember(t *testing.T) {
	const petabyte = "1125899906842624"
	for name, test := range map[string]struct {
		options harness.Options
		want    level
	}{
		"none":     {harness.Options{Args: []string{"--disk-reserve-bytes=0"}}, levelOK},
		"flag":     {harness.Options{Args: []string{"--disk-reserve-bytes", petabyte}}, levelError},
		"variable": {harness.Options{Env: []string{"ETCD_DISK_RESERVE_BYTES=" + petabyte}}, levelError},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			e := &examination{}
			member := harness.Start(t, harness.Keelson, test.options)
			e.machine(t.Context(), datadir.New(member.DataDir(), ""))
			found := e.find("free space")
			if len(found) != 1 || found[0].Level != test.want || strings.Contains(found[0].Do, "1.0 PiB") != (test.want == levelError) {
				t.Errorf("%+v", found)
			}
		})
	}
}

// TestWholeBytes wants the size of a snapshot for a store whose file is much smaller.
func TestWholeBytes(t *testing.T) {
	t.Parallel()
	const count = 100
	const size = 10_000
	member := harness.Start(t, harness.Keelson, harness.Options{})
	member.PutSimilar(t, count, size)
	member.Stop()
	if got := wholeBytes(t.Context(), datadir.New(member.DataDir(), "")); got < count*size || got > 2*count*size {
		t.Errorf("%d bytes for values of %d", got, count*size)
	}
}

func TestKeyOf(t *testing.T) {
	path := filepath.Join(t.TempDir(), "keelson.yaml")
	harness.WriteFile(t, path, []byte("Disk-Reserve-Bytes: 10737418240\nforce-new-cluster: true\n"))
	for name, want := range map[string]string{"disk-reserve-bytes": "10737418240", forceFlag: "true", "name": ""} {
		if got := keyOf(path, name); got != want {
			t.Errorf("%s is %q, want %q", name, got, want)
		}
	}
}
