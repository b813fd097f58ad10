// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package main

import (
	"io"
	"regexp"
	"strings"
	"testing"
)

func TestVolume(t *testing.T) {
	t.Parallel()
	if err := canMeasureVolumes(); err != nil {
		t.Skip(err)
	}
	dir := t.TempDir()
	cfg, err := parse([]string{"-volume=5", "-volume-limit=500", "-duration=100ms", "-peers=keelson", "-dir=" + dir}, io.Discard)
	if err != nil {
		t.Fatal(err)
	}
	if testing.Short() {
		cfg.rows = regexp.MustCompile("start|lists|streams|join|snapshot|backup|restore") // the others wait for seconds
	}
	var table strings.Builder
	if err := run(t.Context(), cfg, &table, testWriter{t}); err != nil {
		t.Fatal(err)
	}
	for _, row := range volumeRows {
		for _, cache := range cfg.volumeCache {
			if cfg.rows.MatchString(row) && !strings.Contains(table.String(), "| "+row+" | "+string(cache)+" | keelson | ") {
				t.Errorf("no row %s with a %s cache", row, cache)
			}
		}
	}
	if strings.Contains(table.String(), "failed:") {
		t.Error("a step has failed")
	}
	checkNothingLeft(t, dir)
}
