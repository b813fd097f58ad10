// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package archive

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"path/filepath"

	"github.com/minio/minio-go/v7"
)

// LogFolder is the folder of a place that has the shipped log. Package timeline knows its files.
const LogFolder = "log"

// LogOf returns the LogFolder of a place that a Location has opened. Its List returns all objects in it.
func LogOf(place Place) (Place, error) {
	switch p := place.(type) {
	case *folder:
		return &folder{dir: filepath.Join(p.dir, LogFolder), clock: p.clock, isLog: true, keyring: p.keyring}, nil
	case *bucket:
		log := *p
		log.folder, log.isLog = p.folder+LogFolder+"/", true
		return &log, nil
	}
	return nil, fmt.Errorf("archive: %s can't hold a log", place)
}

// ReadBack compares the stored bytes of a snapshot with its manifest. It needs no key. Errors: ErrDamaged, ctx's, or
// one of the place.
func (m *Manifest) ReadBack(ctx context.Context, place Place) error { return m.check(ctx, place) }

// GrewFrom says whether the manifests prove that the store of m has grown out of that of an earlier snapshot.
func (m *Manifest) GrewFrom(earlier *Manifest) bool { return m.descent(earlier) == proved }

// IsDenied says whether an S3 server has rejected a request for good, as for a locked object or a key without the
// right. A server that is overloaded has not.
func IsDenied(err error) bool {
	var response minio.ErrorResponse
	return errors.As(err, &response) && response.StatusCode/100 == 4 && response.StatusCode != http.StatusTooManyRequests &&
		response.StatusCode != http.StatusRequestTimeout
}

// IsNoBucket says whether an S3 server has answered that the bucket does not exist.
func IsNoBucket(err error) bool {
	var response minio.ErrorResponse
	return errors.As(err, &response) && response.Code == minio.NoSuchBucket
}
