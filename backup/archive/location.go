// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package archive

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"strings"

	"github.com/jonboulle/clockwork"
)

// Location says where snapshots are: in a folder or in a bucket.
type Location struct {
	// Dir is a folder. Put creates it if it does not exist.
	Dir string
	S3  S3
	// EncryptTo has public keys of age, and files of them, with commas between. What Append stores in the place is then
	// encrypted to all of them. Open reads the files.
	EncryptTo string
	// Identities decrypt what is read from the place. They may be nil.
	Identities *Identities
	// Session may be nil.
	Session *Session
}

// S3 is a folder of an S3 bucket.
type S3 struct {
	// Endpoint is a URL, http or https, or a host and port, for which https is used.
	Endpoint string
	Bucket   string
	// Folder of the bucket, with or without slashes at its ends; empty: the bucket itself.
	Folder string
	// Region may be empty for most servers other than Amazon's.
	Region string
	// CAFile has the certificates, in PEM, that the server's is checked against; empty: the system's.
	CAFile string
	// CredentialsFile is a file like ~/.aws/credentials, of which the profile "default" or that of AWS_PROFILE
	// counts. Empty: AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY and AWS_SESSION_TOKEN.
	CredentialsFile string
	// BucketLookup says where a request names the bucket: "dns" in the host (virtual-host style), or "path". With
	// "auto" or nothing, it is the host at Amazon, Google and Alibaba, and the path at all others.
	BucketLookup string
	// Role says which service gives temporary keys, in place of CredentialsFile and the variables: "web-identity",
	// "container" or "instance". RoleEndpoint is its URL; empty: that of the variables, or else Amazon's.
	Role, RoleEndpoint string
	// SSE is the encryption that the server is asked for: "AES256", or "aws:kms" with KMSKeyID or the default key.
	SSE, KMSKeyID string
}

// likeURL matches what people mean as a URL or as another machine's folder: s3://b, s3:/b, s3:b, s3//b, host:/path.
var likeURL = regexp.MustCompile(`(?i)^\s*["']?(s3:|s3//|[^/]+:[/\\])`)

// Check returns the faults of the settings themselves. It looks at no file and no server.
func (l Location) Check() error {
	if _, _, err := splitRecipients(l.EncryptTo); err != nil {
		return err
	}
	switch {
	case l.Dir != "" && l.S3 != S3{}:
		return errors.New("both a directory and an S3 bucket are set as the backup location. Choose one")
	case l.S3 != S3{}:
		_, err := l.S3.address()
		return err
	case l.Dir == "":
		return errors.New("neither a directory nor an S3 bucket is set as the backup location")
	case likeURL.MatchString(l.Dir): // it may have a password, so the error does not quote it
		return errors.New("the backup directory looks like a URL. If it really is a local directory, begin its path with ./")
	case l.Dir == "~" || strings.HasPrefix(l.Dir, "~/"):
		return fmt.Errorf("the ~ in the backup directory %s was not expanded by a shell. Pass the full path", l.Dir)
	}
	return nil
}

// Open returns the place. It reads the keys and certificates, writes nothing, and does not connect to S3. A file, a
// credential_process or a role that does not answer is an error after 15 seconds, or when ctx ends. Temporary
// credentials are renewed until ctx ends.
func (l Location) Open(ctx context.Context, clock clockwork.Clock) (Place, error) {
	if err := l.Check(); err != nil {
		return Place{}, err
	}
	keys, err := l.keyring(ctx, clock)
	if err != nil {
		return Place{}, err
	}
	if l.Dir != "" {
		return Place{backend: &folder{dir: l.Dir, clock: clock}, keys: keys, dir: l.Dir}, nil
	}
	b, err := openBucket(ctx, l.S3, l.Session, clock)
	if err != nil {
		return Place{}, err
	}
	return Place{backend: b, keys: keys}, nil
}
