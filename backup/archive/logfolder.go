// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package archive

import (
	"errors"
	"net/http"
	"path/filepath"

	"github.com/minio/minio-go/v7"
)

// LogFolder is the directory or S3 prefix of the WAL archive in a backup location. Package walarchive knows its files.
const LogFolder = "log"

// LogOf returns the LogFolder of a Place. Its List returns all objects in it.
func LogOf(place Place) Place {
	log := Place{backend: place.OfLog(), keys: place.keys, isLog: true}
	if place.dir != "" {
		log.dir = filepath.Join(place.dir, LogFolder)
	}
	return log
}

// Part returns a Place whose List has only the names that have a prefix, and that sort after another name. A bucket
// with versions keeps a marker for each object that was removed, and S3 walks through those in the range of a listing.
func Part(place Place, prefix, after string) Place {
	place.part = Query{Prefix: prefix, After: after}
	return place
}

// Scheduled returns a Place for those who list its snapshots every minute. To learn that the LogFolder is not empty, S3
// would walk through its markers. The names of snapshots begin with the year, and S3 accepts nothing from a member
// whose clock is in another millennium.
func Scheduled(place Place) Place {
	if place.dir == "" {
		return Part(place, "2", "")
	}
	return place
}

// IsDenied says whether an S3 server has rejected a request for good, as for a locked object or a key without the
// right. A server that is overloaded has not.
func IsDenied(err error) bool {
	var response minio.ErrorResponse
	return errors.As(err, &response) && response.StatusCode/100 == 4 && response.StatusCode != http.StatusTooManyRequests &&
		response.StatusCode != http.StatusRequestTimeout
}
