// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package main

import (
	"os"
	"strings"
	"testing"

	"keelson.io/keelson/sqlstore/archive"
)

func TestPlacesInS3(t *testing.T) {
	t.Setenv("AWS_ACCESS_KEY_ID", "key")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "secret")
	p := &places{s3: archive.S3{Endpoint: "127.0.0.1:1"}}
	for arg, want := range map[string]string{
		"s3://bkt": "s3://bkt", "S3://bkt//a/": "s3://bkt/a", "s3://bkt/a#1?b": "s3://bkt/a#1?b", "s3://bkt/100%": "s3://bkt/100%",
		"s3://bkt/a%20b": "s3://bkt/a b", "s3://bkt/me@home": "s3://bkt/me@home",
	} {
		if place, err := p.open(t.Context(), arg); err != nil || place.String() != want+" at 127.0.0.1:1" {
			t.Errorf("%s is %v: %v", arg, place, err)
		}
	}
}

// TestMistypedPlaces checks that no command takes a mistyped URL for a directory, or shows a password in it.
func TestMistypedPlaces(t *testing.T) {
	t.Chdir(t.TempDir())
	for _, place := range []string{"s3:/typo/prod", "s3:typo", "s3//typo", "gs://bkt", "https://k:HUSH@host/bkt", "s3://k:HUSH/x@bkt", "s3:/k:HUSH@bkt"} {
		for _, args := range [][]string{{"save", place, "--endpoints=127.0.0.1:1"}, {"ls", place}, {"prune", place, "--keep=1"}, {"verify", place + "/latest"}} {
			code, _, errs := run(t, append([]string{"snapshot", "--s3-endpoint=127.0.0.1:1"}, args...)...)
			if code != 1 || !strings.Contains(errs, "s3://BUCKET/FOLDER") || strings.Contains(errs, "HUSH") {
				t.Errorf("%v: exit code %d: %s", args, code, errs)
			}
		}
	}
	if left, err := os.ReadDir("."); err != nil || len(left) > 0 {
		t.Errorf("%v is left: %v", left, err)
	}
}
