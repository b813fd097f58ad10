// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package archive

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"slices"
	"strings"
	"syscall"
	"time"
)

// Place is an open backup location: a backend that stores objects, and the keys that encrypt and decrypt them.
type Place struct {
	backend
	keys keyring
	// dir is the directory of the objects. It is empty for a bucket.
	dir string
	// isLog and part say what List returns: see LogOf and Part.
	isLog bool
	part  Query
}

// backend lets Place embed its Backend in an unexported field. Other packages can therefore replace the Backend only
// through With, which keeps the keys.
type backend = Backend

// Backend holds objects by name, in a directory or in a bucket. All methods may be called at the same time.
type Backend interface {
	// Put stores what r returns until io.EOF under name. After an error there is no such object, or the one that was
	// there before.
	Put(ctx context.Context, name string, r io.Reader) error
	// Open returns the object's bytes. The error wraps fs.ErrNotExist if there is no such object.
	Open(ctx context.Context, name string) (io.ReadCloser, error)
	// Select returns the objects that a query asks for, in ascending order of names.
	Select(ctx context.Context, q Query) ([]Object, error)
	// Remove removes an object. It is no error if there is none.
	Remove(ctx context.Context, name string) error
	// OfLog returns the backend of the LogFolder.
	OfLog() Backend
	// String names the place for people, without secrets.
	String() string
}

// Query selects objects by their names. The zero value selects all.
type Query struct {
	// Prefix and After bound the range of names, so that S3 need not walk through the others.
	Prefix, After string
	// Keep filters the names in that range. It may be nil.
	Keep func(name string) bool
	// Limit bounds the number of objects, unless it is 0.
	Limit int
}

// inRange says whether a name is within the query's bounds.
func (q Query) inRange(name string) bool { return strings.HasPrefix(name, q.Prefix) && name > q.After }

// has says whether the query asks for a name.
func (q Query) has(name string) bool { return q.inRange(name) && (q.Keep == nil || q.Keep(name)) }

// isFull says whether some objects have reached the limit.
func (q Query) isFull(objects []Object) bool { return q.Limit > 0 && len(objects) >= q.Limit }

// IsOpen is false for the zero Place.
func (p Place) IsOpen() bool { return p.backend != nil }

// With returns the same Place with another Backend, which usually wraps the Place.
func (p Place) With(b Backend) Place {
	p.backend = b
	return p
}

// List returns the objects of snapshots in ascending order of names. Those of other programs may be too many for the
// memory.
func (p Place) List(ctx context.Context) ([]Object, error) {
	q := p.part
	if !p.isLog {
		q.Keep = isOurs
	}
	return p.Select(ctx, q)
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
