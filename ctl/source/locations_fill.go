// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package source

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"keelson.io/keelson/ctl/fill"
	"keelson.io/keelson/ctl/settings"
	"keelson.io/keelson/internal/cmdline"
)

// Fill implements cli.Backups. It fills what a command needs to read the member's backups. Another bucket does not get
// the member's keys.
func (p *Locations) Fill(f *fill.Filler, locations []string) error {
	return p.fill(f, locations, func(*fill.Filler) error { return nil })
}

// writing is the cli.Backups of a command that has the flags of AddWriteFlags.
type writing struct{ *Locations }

// Fill is that of Locations, and also fills how a command encrypts. The member's recipients count in every location.
func (w writing) Fill(f *fill.Filler, locations []string) error {
	if err := w.fill(f, locations, fillServerSide); err != nil || !w.encryptionIsUnset() {
		return err
	}
	f.FindOrWarn()
	if f.Member == nil {
		return nil
	}
	return fillRecipients(f)
}

func (p *Locations) fill(f *fill.Filler, locations []string, fillWriteFlags func(*fill.Filler) error) error {
	buckets := bucketsOf(locations)
	if len(buckets) > 0 && !hasKeys(f) {
		f.FindOrWarn()
	}
	if f.Member == nil {
		return nil
	}
	s3 := &f.Member.Snapshots.Location.S3
	isOtherServer := f.Given("s3-endpoint") && normalizeEndpoint(p.s3.Endpoint) != normalizeEndpoint(s3.Endpoint)
	if !slices.Contains(buckets, s3.Bucket) || isOtherServer {
		return fillIdentity(f)
	}
	if s3.Endpoint == "" && !f.Given("s3-endpoint") { // the member's keys must not go to another server
		unset := errors.New("the member's settings contain --snapshot-s3-bucket, but no --snapshot-s3-endpoint")
		return f.AskForFlag("s3-endpoint", cmp.Or(f.Member.Known("snapshot-s3-endpoint"), unset))
	}
	return errors.Join(fillServer(f), fillKeys(f), fillWriteFlags(f), fillIdentity(f))
}

// CheckIdentity implements cli.Backups.
func (p *Locations) CheckIdentity(f *fill.Filler) error {
	if f.Member.Snapshots.Location.EncryptTo != "" && !f.Given("identity") {
		return errors.New("the backups are encrypted. Pass the private key with --identity")
	}
	return nil
}

// bucketsOf returns the buckets of the locations that are in S3.
func bucketsOf(locations []string) (buckets []string) {
	for _, location := range locations {
		if strings.HasPrefix(strings.ToLower(location), s3Scheme) {
			bucket, _, _ := strings.Cut(location[len(s3Scheme):], "/")
			buckets = append(buckets, bucket)
		}
	}
	return buckets
}

// normalizeEndpoint returns one spelling of the URL of an S3 server.
func normalizeEndpoint(url string) string {
	return strings.TrimPrefix(strings.TrimRight(strings.ToLower(url), "/"), "https://")
}

// fillServer fills how the member reaches its S3 server.
func fillServer(f *fill.Filler) error {
	s3 := &f.Member.Snapshots.Location.S3
	return errors.Join(
		takeS3(f, "s3-endpoint", s3.Endpoint),
		takeS3(f, "s3-region", s3.Region),
		takeS3(f, "s3-bucket-lookup-type", s3.BucketLookup),
		f.TakeFile("s3-ca-file", "snapshot-s3-ca-file", s3.CAFile),
	)
}

// takeS3 fills --NAME from the member's --snapshot-NAME.
func takeS3(f *fill.Filler, name, value string) error { return f.Take(name, "snapshot-"+name, value) }

// hasKeys says whether the user has given keys for S3, or a way to get some.
func hasKeys(f *fill.Filler) bool {
	return f.Given("s3-credentials-file", "s3-role") || fill.InEnvironment("AWS_ACCESS_KEY_ID", "AWS_ACCESS_KEY")
}

// fillKeys fills the member's way to its keys for S3. It is taken whole or not at all: a key of the user does not go
// with a session token of the member.
func fillKeys(f *fill.Filler) error {
	if hasKeys(f) {
		return nil
	}
	s3 := &f.Member.Snapshots.Location.S3
	err := errors.Join(
		f.TakeFile("s3-credentials-file", "snapshot-s3-credentials-file", s3.CredentialsFile),
		takeS3(f, "s3-role", s3.Role),
		takeS3(f, "s3-role-endpoint", s3.RoleEndpoint),
	)
	for name, value := range f.Member.Variables {
		if !strings.HasPrefix(name, "AWS_") || fill.InEnvironment(name) {
			continue
		}
		if strings.HasSuffix(name, "_FILE") {
			path, _ := f.Member.Path(value) // if the file is needed, its reader says that it is missing
			value = cmp.Or(path, value)
			if unfit := settings.CheckFile(value); unfit != nil {
				return fmt.Errorf("cannot use the variable %s from the settings in %s: %w. "+
					"Set %[1]s in your environment, or pass --s3-credentials-file", name, f.Member.File, unfit)
			}
		}
		err = errors.Join(err, os.Setenv(name, value)) // the client for S3 reads them itself
	}
	return err
}

// fillServerSide fills how the S3 server encrypts what a command stores in the member's bucket.
func fillServerSide(f *fill.Filler) error {
	if f.Given("s3-sse") {
		return nil
	}
	s3 := &f.Member.Snapshots.Location.S3
	return errors.Join(takeS3(f, "s3-sse", s3.SSE), takeS3(f, "s3-sse-kms-key-id", s3.KMSKeyID))
}

// fillRecipients fills the public keys for which the member encrypts its backups.
func fillRecipients(f *fill.Filler) error {
	if unknown := f.Need("encrypt-to", "snapshot-encrypt-to"); unknown != nil {
		return unknown
	}
	recipients := cmdline.Split(f.Member.Snapshots.Location.EncryptTo)
	for i, recipient := range recipients {
		if strings.HasPrefix(recipient, "/") { // the others are keys
			path, failed := f.Member.Path(recipient)
			if failed = cmp.Or(failed, settings.CheckFile(path)); failed != nil {
				return f.AskForFlag("encrypt-to", failed)
			}
			recipients[i] = path
		}
	}
	return f.Set("encrypt-to", strings.Join(recipients, ","))
}

// fillIdentity fills the private key of a member that restores itself. Its file need only exist during a restore.
func fillIdentity(f *fill.Filler) error {
	path, err := f.Member.Path(f.Member.EmptyStart.Identity)
	if err != nil {
		return nil
	}
	if _, err := os.Stat(path); err != nil {
		return nil
	}
	return f.TakeFile("identity", "snapshot-restore-identity", f.Member.EmptyStart.Identity)
}
