// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package archive

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/jonboulle/clockwork"
)

// Place holds objects by name. All methods may be called at the same time.
//
// A Place that wraps another must have the method Unwrap() Place. Without it, the keys of Location are lost, and Append
// does not encrypt.
type Place interface {
	// Put stores what r returns until io.EOF under name. After an error there is no such object, or the one that was
	// there before.
	Put(ctx context.Context, name string, r io.Reader) error
	// Open returns the object's bytes. The error wraps fs.ErrNotExist if there is no such object.
	Open(ctx context.Context, name string) (io.ReadCloser, error)
	// List returns the objects of snapshots in ascending order of names. Those of other programs may be too many for
	// the memory.
	List(ctx context.Context) ([]Object, error)
	// Remove removes an object. It is no error if there is none.
	Remove(ctx context.Context, name string) error
	// String names the place for people, without secrets.
	String() string
}

// Object is an object of a Place.
type Object struct {
	Name string
	// Size in bytes.
	Size int64
	// Modified is when it was stored, by the place's clock.
	Modified time.Time
}

// Errors of places and snapshots. The text of an error says more.
var (
	// ErrDamaged says that an object is not what was stored: it is cut short, changed or of another format.
	ErrDamaged = errors.New("the snapshot is corrupt")
	// ErrNoSpace says that the place, or the folder for temporary files, is full.
	ErrNoSpace = errors.New("no space left")
	// ErrFull says that the place is full. It comes with ErrNoSpace.
	ErrFull = errors.New("the backup location has no room for another snapshot")
	// ErrRefused says that the S3 server refuses a request: its credentials, bucket or region are wrong, or it is
	// unable to serve.
	ErrRefused = errors.New("the S3 server rejected the request")
	// ErrCold says that an object is in an archive class of S3, from which it must be restored first. It comes with
	// ErrRefused, and says nothing about other objects.
	ErrCold = errors.New("the object is in cold storage and must first be restored in S3")
	// ErrUnreachable says that the S3 server can't be reached, has stopped answering, or has cut the connection.
	ErrUnreachable = errors.New("no answer from the S3 server")
	// errCredentials says that the keys for the S3 server, or the certificates of its authority, can't be had.
	errCredentials = errors.New("no S3 credentials")
)

// IsUnreadable says whether an error of a read leaves hope for the other objects of the place: this one is another
// user's, on a bad sector, or in cold storage. It may be whole, so it stays, and it replaces no other.
func IsUnreadable(err error) bool {
	causes := []error{ErrCold, fs.ErrPermission, syscall.EIO, syscall.ELOOP}
	return slices.ContainsFunc(causes, func(cause error) bool { return errors.Is(err, cause) })
}

// Reasons are the values of Reason.
var Reasons = []string{"damaged", "full", "no_space", "refused", "unreachable", "credentials", "other"}

// Reason returns a name for the cause of an error, for metrics.
func Reason(err error) string {
	if errors.Is(err, errRecipients) {
		err = errCredentials // both are files of keys
	}
	for i, known := range []error{ErrDamaged, ErrFull, ErrNoSpace, ErrRefused, ErrUnreachable, errCredentials} {
		if errors.Is(err, known) {
			return Reasons[i]
		}
	}
	return Reasons[len(Reasons)-1]
}

// leftoverAge is the age from which on an unfinished upload to a bucket is removed.
const leftoverAge = 24 * time.Hour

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
		return nil, err
	}
	ring, err := l.keyring(ctx, clock)
	if err != nil {
		return nil, err
	}
	if l.Dir != "" {
		return &folder{dir: l.Dir, clock: clock, keyring: ring}, nil
	}
	b, err := openBucket(ctx, l.S3, l.Session, clock)
	if err != nil {
		return nil, err
	}
	b.keyring = ring
	return b, nil
}
