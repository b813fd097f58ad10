// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package main

import (
	"fmt"
	"net/url"
	"os"
	"strings"

	"github.com/jonboulle/clockwork"
	"github.com/spf13/pflag"

	"keelson.io/keelson/sqlstore/archive"
)

// places opens what the arguments PLACE and SNAPSHOT name.
type places struct{ s3 archive.S3 }

// addS3Flags adds the flags that say how to reach an S3 server.
func addS3Flags(flags *pflag.FlagSet) *places {
	p := new(places)
	flags.StringVar(&p.s3.Endpoint, "s3-endpoint", "s3.amazonaws.com", "URL of the S3 server.")
	flags.StringVar(&p.s3.Region, "s3-region", "", "Region of the bucket. Most servers other than Amazon's need none.")
	flags.StringVar(&p.s3.CAFile, "s3-ca-file", "", "File of the authority that signed the S3 server's certificate.")
	flags.StringVar(&p.s3.CredentialsFile, "s3-credentials-file", "", "File with credentials, in the form of ~/.aws/credentials.")
	return p
}

// open returns the place that an argument names.
func (p *places) open(arg string) (archive.Place, error) {
	local, err := isLocal(arg)
	if err != nil {
		return nil, err
	}
	location := archive.Location{Dir: arg}
	if !local {
		u, err := url.Parse(arg)
		if err != nil || u.Host == "" {
			return nil, fmt.Errorf("%q is not like s3://BUCKET/FOLDER", arg)
		}
		location = archive.Location{S3: p.s3}
		location.S3.Bucket, location.S3.Folder = u.Host, u.Path
	}
	return location.Open(clockwork.NewRealClock())
}

// openExisting is open for a place to read from. To open a missing directory would create it.
func (p *places) openExisting(arg string) (archive.Place, error) {
	if local, err := isLocal(arg); err != nil {
		return nil, err
	} else if local {
		if _, err := os.Stat(arg); err != nil {
			return nil, err
		}
	}
	return p.open(arg)
}

// isLocal says whether a place is a directory. The other places are in S3.
func isLocal(place string) (bool, error) {
	scheme, _, found := strings.Cut(place, "://")
	if !found || strings.Contains(scheme, "/") {
		return true, nil
	}
	if scheme != "s3" {
		return false, fmt.Errorf("%s: a place is a directory, or s3://BUCKET/FOLDER", place)
	}
	return false, nil
}
