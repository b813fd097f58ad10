// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package source

import (
	"testing"

	"keelson.io/keelson/backup/archive"
)

func TestPlacesInS3(t *testing.T) {
	t.Setenv("AWS_ACCESS_KEY_ID", "key")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "secret")
	p := &Locations{s3: archive.S3{Endpoint: "127.0.0.1:1"}}
	for arg, want := range map[string]string{
		"s3://bkt": "s3://bkt", "S3://bkt//a/": "s3://bkt/a", "s3://bkt/a#1?b": "s3://bkt/a#1?b", "s3://bkt/100%": "s3://bkt/100%",
		"s3://bkt/a%20b": "s3://bkt/a b", "s3://bkt/me@home": "s3://bkt/me@home",
	} {
		if place, err := p.Open(t.Context(), arg); err != nil || place.String() != want+" at 127.0.0.1:1" {
			t.Errorf("%s is %v: %v", arg, place, err)
		}
	}
}
