// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package ctl

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"keelson.io/keelson/ctl/settings"
	"keelson.io/keelson/internal/cmdline"
)

const s3Scheme = "s3://"

// location returns the member's backup location as a command's argument. It is empty if there is none.
func (f *filler) location() (string, error) {
	l := &f.m.Snapshots.Location
	if err := f.m.Known("snapshot-dir", "snapshot-s3-bucket", "snapshot-s3-folder"); err != nil {
		return "", fmt.Errorf("cannot determine the backup location from the settings in %s: %w", f.m.File, err)
	}
	if l.S3.Bucket != "" && l.Dir != "" {
		return "", fmt.Errorf("%s sets both --snapshot-dir and --snapshot-s3-bucket, so the backup location is ambiguous", f.m.File)
	}
	if l.S3.Bucket != "" {
		return s3Scheme + l.S3.Bucket + "/" + strings.ReplaceAll(strings.Trim(l.S3.Folder, "/"), "%", "%25"), nil
	}
	dir, err := f.m.Path(l.Dir)
	if err != nil {
		return "", fmt.Errorf("cannot determine the backup location from the settings in %s: %w", f.m.File, err)
	}
	return dir, nil
}

// defaultArguments returns the arguments of a command that was given none.
func (f *filler) defaultArguments() ([]string, error) {
	location, err := f.location()
	if err == nil && location != "" && f.m.Snapshots.Location.Dir != "" {
		if _, err = os.Stat(location); err != nil { // root must not create the directory to which the member writes
			err = fmt.Errorf("cannot open the member's backup directory: %w", err)
		}
	}
	switch {
	case err != nil && f.argument == optionalLocation:
		f.env.Warn(fmt.Sprintf("the member's backups are not used: %v", err))
		return nil, nil
	case err != nil:
		return nil, fmt.Errorf("%w. Pass the backup location as an argument", err)
	case location == "" && f.argument == requiredLocation:
		return nil, fmt.Errorf("the settings in %s contain no backup location. Pass the backup location as an argument", f.m.File)
	case location == "":
		return nil, nil
	case f.has("at") && !f.given("at") && f.text("follow") != "true":
		return nil, errors.New("the point in time is missing. Pass --at, such as --at latest, or pass a snapshot as an argument")
	}
	return []string{location}, nil
}

// lateLocation is cli.Env.Backups.
func (f *filler) lateLocation() (string, error) {
	if f.m == nil {
		if err := f.find(); f.m == nil {
			return "", err
		}
	}
	location, err := f.location()
	if err == nil {
		err = f.reachBucket([]string{location})
	}
	if err == nil && f.m.Snapshots.Location.EncryptTo != "" && !f.given("identity") {
		err = errors.New("the backups are encrypted. Pass the private key with --identity")
	}
	return location, err
}

// reachBucket fills what a command needs to read the member's backups, and to write beside them. Another bucket does
// not get the member's keys.
func (f *filler) reachBucket(args []string) error {
	if !f.has("s3-endpoint") {
		return nil
	}
	var buckets []string
	for _, location := range append([]string{f.text("snapshot"), f.text("fallback")}, args...) {
		if strings.HasPrefix(strings.ToLower(location), s3Scheme) {
			bucket, _, _ := strings.Cut(location[len(s3Scheme):], "/")
			buckets = append(buckets, bucket)
		}
	}
	if f.m == nil && len(buckets) > 0 && !f.hasKeys() {
		f.findOrWarn()
	}
	if f.m == nil {
		return nil
	}
	s3 := &f.m.Snapshots.Location.S3
	isOtherServer := f.given("s3-endpoint") && normalizeEndpoint(f.text("s3-endpoint")) != normalizeEndpoint(s3.Endpoint)
	if !slices.Contains(buckets, s3.Bucket) || isOtherServer {
		return f.identity()
	}
	if s3.Endpoint == "" && !f.given("s3-endpoint") { // the member's keys must not go to another server
		unset := errors.New("the member's settings contain --snapshot-s3-bucket, but no --snapshot-s3-endpoint")
		return f.askForFlag("s3-endpoint", cmp.Or(f.m.Known("snapshot-s3-endpoint"), unset))
	}
	return errors.Join(f.takeS3("endpoint", s3.Endpoint), f.takeS3("region", s3.Region), f.takeS3("bucket-lookup-type", s3.BucketLookup),
		f.takeFile("s3-ca-file", "snapshot-s3-ca-file", s3.CAFile), f.keys(), f.encryption(), f.identity())
}

// takeS3 fills --s3-NAME from --snapshot-s3-NAME.
func (f *filler) takeS3(name, value string) error {
	return f.take("s3-"+name, "snapshot-s3-"+name, value)
}

// normalizeEndpoint returns one spelling of the URL of an S3 server.
func normalizeEndpoint(url string) string {
	return strings.TrimPrefix(strings.TrimRight(strings.ToLower(url), "/"), "https://")
}

// hasKeys says whether the user has given keys for S3, or a way to get some.
func (f *filler) hasKeys() bool {
	return f.given("s3-credentials-file", "s3-role") || inEnvironment("AWS_ACCESS_KEY_ID", "AWS_ACCESS_KEY")
}

// keys fills the member's way to its keys for S3. It is taken whole or not at all: a key of the user does not go with a
// session token of the member.
func (f *filler) keys() error {
	if f.hasKeys() {
		return nil
	}
	s3 := &f.m.Snapshots.Location.S3
	err := errors.Join(f.takeFile("s3-credentials-file", "snapshot-s3-credentials-file", s3.CredentialsFile),
		f.takeS3("role", s3.Role), f.takeS3("role-endpoint", s3.RoleEndpoint))
	for name, value := range f.m.Variables {
		if !strings.HasPrefix(name, "AWS_") || inEnvironment(name) {
			continue
		}
		if strings.HasSuffix(name, "_FILE") {
			path, _ := f.m.Path(value) // if the file is needed, its reader says that it is missing
			value = cmp.Or(path, value)
			if unfit := settings.CheckFile(value); unfit != nil {
				return fmt.Errorf("cannot use the variable %s from the settings in %s: %w. "+
					"Set %[1]s in your environment, or pass --s3-credentials-file", name, f.m.File, unfit)
			}
		}
		err = errors.Join(err, os.Setenv(name, value)) // the client for S3 reads them itself
	}
	return err
}

// encryption fills how a command that stores in the member's bucket encrypts.
func (f *filler) encryption() (err error) {
	l := &f.m.Snapshots.Location
	if !f.given("s3-sse") {
		err = errors.Join(f.takeS3("sse", l.S3.SSE), f.takeS3("sse-kms-key-id", l.S3.KMSKeyID))
	}
	if unknown := f.need("encrypt-to", "snapshot-encrypt-to"); unknown != nil {
		return unknown
	}
	if !f.has("encrypt-to") || f.given("encrypt-to") || l.EncryptTo == "" {
		return err
	}
	recipients := cmdline.Split(l.EncryptTo)
	for i, recipient := range recipients {
		if strings.HasPrefix(recipient, "/") { // the others are keys
			path, failed := f.m.Path(recipient)
			if failed = cmp.Or(failed, settings.CheckFile(path)); failed != nil {
				return f.askForFlag("encrypt-to", failed)
			}
			recipients[i] = path
		}
	}
	return errors.Join(err, f.set("encrypt-to", strings.Join(recipients, ",")))
}

// identity fills the private key of a member that restores itself. Its file need only exist during a restore.
func (f *filler) identity() error {
	path, err := f.m.Path(f.m.EmptyStart.Identity)
	if err != nil {
		return nil
	}
	if _, err := os.Stat(path); err != nil {
		return nil
	}
	return f.takeFile("identity", "snapshot-restore-identity", f.m.EmptyStart.Identity)
}
