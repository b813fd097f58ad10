// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package main

import (
	"io"
	"strings"
	"testing"
)

func TestSick(t *testing.T) {
	t.Parallel()
	if err := canMakeSick(); err != nil {
		t.Skip(err)
	}
	cfg, err := parse([]string{"-sick=500ms", "-rounds=1", "-peers=etcd,keelson", "-dir=" + t.TempDir()}, io.Discard)
	if err != nil {
		t.Fatal(err)
	}
	var table strings.Builder
	if err := run(t.Context(), cfg, &table, testWriter{t}); err != nil {
		t.Fatal(err)
	}
	if lines := strings.Count(table.String(), " of 20 |"); lines != 2*len(faults) {
		t.Errorf("%d lines have all requests:\n%s", lines, &table)
	}
}
