// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package service

import (
	"errors"
	"net/http"
	"time"

	"github.com/fxamacker/cbor/v2"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"k8s.io/apimachinery/pkg/types"

	"keelson.io/keelson/ctl/versions"
	"keelson.io/keelson/registry"
)

// A call is a POST of one Request to Path. The response is a series of Answers, and is only complete with an End. Both
// are in CBOR, which has the names of the fields as they are here and in package versions. The plugin and the service
// may be of different releases, so TestFormat pins these names.

// Path is the path of all calls.
const Path = "/keelson/v1/history"

// MaxRequestBytes bounds a Request.
const MaxRequestBytes = 1 << 20

// Request asks for versions if it has a Query, for hidden dependents if it also has Owners, and for hidden pending
// deletions if it has PendingSince. Otherwise it asks for an Access.
type Request struct {
	// Command is a random text that all calls of one command share. The service asks kube-apiserver afresh for a new
	// one.
	Command string
	// Namespace is where the user claims to have rights. It is empty for the whole cluster.
	Namespace string
	// Newest is a revision that the service must know. 0 asks for the present.
	Newest int64

	Query *versions.Query
	// Owners are objects by their UIDs. Their dependents count if these have existed after the given revision.
	Owners map[types.UID]int64
	// PendingSince is the time from which on the beginning of a deletion counts.
	PendingSince time.Time
	// Received has the resources that the command has read. The service refuses an Access if one has been closed since.
	Received []registry.Resource
}

// Answer has one of its fields.
type Answer struct {
	Version *versions.Version
	End     *End
}

// End has a Failure, or the result of the Request.
type End struct {
	Failure *Failure
	Access  Access
	Period  versions.Period
	// Hidden has the closed types, such as "widgets.example.com", of which the Owners had dependents.
	Hidden map[types.UID][]string
	// Possible has the closed types of which an object may have been such a dependent, but can't be read.
	Possible map[types.UID][]string
	// Living has the objects in the namespace that still exist, and that have owned one of the Owners.
	Living []types.UID
	// Pending has the closed types of which an object in the namespace waits for a program's finalizer.
	Pending []string
}

// Access says what a user gets. Its zero value limits nothing, as for all other sources.
type Access struct {
	// Prefix is that of the objects' keys, and Newest the store's revision.
	Prefix string
	Newest int64
	// IsConfined says that some types or namespaces besides Secrets may be closed to the user.
	IsConfined bool
	// HidesNamespace says that the user may not read the Namespace object itself.
	HidesNamespace bool
	// ClosedSecrets says why Secrets are closed, and what to do. It is empty if they are open.
	ClosedSecrets string
	// HasKeys says that the service has an EncryptionConfiguration.
	HasKeys bool
}

// Failure is an error of the service, with a status code of HTTP.
type Failure struct {
	Code    int
	Message string
}

// Error implements error.
func (f *Failure) Error() string { return f.Message }

// Unwrap returns the error that a member gives in the same case, so that the commands treat both alike.
func (f *Failure) Unwrap() error {
	switch f.Code {
	case http.StatusForbidden:
		return rpctypes.ErrPermissionDenied
	case http.StatusGone:
		return versions.ErrDeleted
	}
	return nil
}

// IsRefusal says whether the service rejects the user, as opposed to being unable to answer.
func IsRefusal(err error) bool {
	failure, ok := errors.AsType[*Failure](err)
	return ok && (failure.Code == http.StatusForbidden || failure.Code == http.StatusUnauthorized)
}

// The encoding of calls. The name of an object need not be valid UTF-8. The service rejects a field that it does not
// know, because to ignore the field would answer another question.
var (
	Encoding, _        = cbor.EncOptions{Time: cbor.TimeRFC3339Nano}.EncMode()
	RequestDecoding, _ = cbor.DecOptions{UTF8: cbor.UTF8DecodeInvalid, ExtraReturnErrors: cbor.ExtraDecErrorUnknownField}.DecMode()
	answerDecoding, _  = cbor.DecOptions{UTF8: cbor.UTF8DecodeInvalid}.DecMode()
)
