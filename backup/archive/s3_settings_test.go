// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package archive

import (
	"cmp"
	"strings"
	"testing"
)

// filled gives the settings that a test leaves out a good value.
func filled(s S3) S3 {
	s.Endpoint = cmp.Or(s.Endpoint, "https://s3.example.com")
	s.Bucket = cmp.Or(s.Bucket, "bkt")
	s.Folder = cmp.Or(s.Folder, "a/b")
	return s
}

// TestS3Spellings checks that the ways in which people type a place give the same one.
func TestS3Spellings(t *testing.T) {
	want, err := filled(S3{}).address()
	if err != nil || want.String() != "s3://bkt/a/b at s3.example.com" {
		t.Fatalf("%v: %v", want, err)
	}
	for _, s := range []S3{
		{Endpoint: "s3.example.com"}, {Endpoint: " HTTPS://S3.Example.com/\r"}, {Endpoint: "s3.example.com:443"},
		{Bucket: "bkt/"}, {Bucket: "s3://bkt"}, {Bucket: " bkt\n"}, {Region: " "}, {BucketLookup: "Auto"},
		{Folder: "/a/b/"}, {Folder: "./a/b"}, {Folder: "a//b"}, {Folder: " a/b "},
	} {
		if got, err := filled(s).address(); err != nil || got != want {
			t.Errorf("%+v gives %+v: %v", s, got, err)
		}
	}
	for _, l := range []Location{
		{Dir: "backups"}, {Dir: "./s3:/x"}, {Dir: "/mnt/a:/b"}, {Dir: "at-12:30/x"}, {Dir: "s3/x"}, {Dir: "~x"},
		{S3: filled(S3{Bucket: "tenant:Old_Name"})}, {S3: filled(S3{Endpoint: "http://[::1]:9000", Folder: "100% #1?"})},
		{S3: filled(S3{Endpoint: "storage.googleapis.com", Bucket: "a_b"})},
		{S3: filled(S3{Endpoint: "s3.amazonaws.com", Bucket: "Old_Name", BucketLookup: "path"})},
	} {
		if err := l.Check(); err != nil {
			t.Errorf("%+v: %v", l, err)
		}
	}
}

// TestImpossiblePlaces checks that an error names the cause, and shows no secret.
func TestImpossiblePlaces(t *testing.T) {
	cases := map[Location]string{{Dir: "~/backups"}: "full path"}
	for _, dir := range []string{"s3://b/f", "S3://b", "s3:/b", "s3:b", "s3//b", `s3:\\b`, "gs://b", "https://k:HUSH@h/b", "file:///x", "me@host:/x"} {
		cases[Location{Dir: dir}] = "like a URL"
	}
	for s, want := range map[S3]string{
		{Endpoint: "https://k:HUSH@h"}: "user name or a password", {Endpoint: "k:HUSH/x@h"}: "user name or a password",
		{Endpoint: "k:HUSH"}: "must look like", {Endpoint: "s3://h"}: "must look like", {Endpoint: "https:/h"}: "must look like",
		{Endpoint: "h:99999"}: "port", {Endpoint: "h/bkt"}: "end after the host", {Endpoint: "h?token=HUSH"}: "end after the host",
		{Endpoint: "a b"}: "must look like", {Endpoint: "bkt.s3.amazonaws.com"}: "should be",
		{Bucket: "b"}: "3 to 63", {Bucket: "my bucket"}: "3 to 63", {Bucket: "-bkt"}: "3 to 63", {Bucket: "10.0.0.1"}: "3 to 63",
		{Bucket: strings.Repeat("b", 64)}: "3 to 63", {Bucket: "bkt/prod"}: "only the name", {Bucket: "k:HUSH@bkt"}: "only the name",
		{Bucket: "Bkt", Endpoint: "s3.amazonaws.com"}: "host name", {Bucket: "a_b", Endpoint: "s3.amazonaws.com"}: "host name",
		{Bucket: "Bkt", BucketLookup: "dns"}: "host name", {Endpoint: "127.0.0.1", BucketLookup: "dns"}: "IP address",
		{Folder: "s3://k:HUSH@bkt/a"}: "is a URL", {Folder: "a/../b"}: "must look like", {Folder: "a\nb"}: "must look like",
		{Folder: "\xff"}: "must look like", {Region: "EU (Frankfurt)"}: "region", {BucketLookup: "yes"}: "auto, dns or path",
	} {
		cases[Location{S3: filled(s)}] = want
	}
	for l, want := range cases {
		if err := l.Check(); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "HUSH") {
			t.Errorf("%+v: %v\nwant %s", l, err, want)
		}
	}
}

// FuzzAddress checks that the meaning of settings is a spelling of them, too.
func FuzzAddress(f *testing.F) {
	f.Add("HTTP://h:80/", "s3://bkt/", "./a//b")
	f.Fuzz(func(t *testing.T, endpoint, bucket, folder string) {
		a, err := S3{Endpoint: endpoint, Bucket: bucket, Folder: folder}.address()
		if err != nil {
			return
		}
		if again, err := (S3{Endpoint: a.endpoint.String(), Bucket: a.bucket, Folder: "/" + a.folder}).address(); err != nil || again != a {
			t.Errorf("%+v becomes %+v: %v", a, again, err)
		}
	})
}
