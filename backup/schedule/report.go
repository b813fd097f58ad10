// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package schedule

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io/fs"
	"regexp"
	"slices"
	"syscall"
	"time"

	"github.com/minio/minio-go/v7"
	"go.uber.org/zap"

	"keelson.io/keelson/backup/archive"
)

// report logs and counts a failure to make a snapshot.
func (r *runner) report(err error, fields ...zap.Field) {
	r.Logger.Error("cannot make a scheduled snapshot", r.countFailure(err, fields...)...)
}

// countFailure counts a failure, and returns the fields that describe it in the server log.
func (r *runner) countFailure(err error, fields ...zap.Field) []zap.Field {
	reason := archive.Reason(err)
	r.tellFailing(err)
	r.Metrics.Failures.WithLabelValues(reason).Inc()
	return slices.Concat([]zap.Field{zap.String("reason", reason)}, fields, []zap.Field{zap.Error(err)})
}

// tellFailing exports why the schedule fails, or that it does not.
func (r *runner) tellFailing(err error) {
	r.Metrics.Failing.Reset()
	if err != nil {
		r.Metrics.Failing.WithLabelValues(archive.Reason(err), cause(err)).Set(1)
	}
}

var errHangs = errors.New("the backup directory did not respond")

// s3Code matches the code of an S3 server's error. Other text of a server must not become a label.
var s3Code = regexp.MustCompile(`^[A-Za-z]{1,64}$`)

// cause says more exactly than archive.Reason why an attempt has failed, or nothing. keelsonctl doctor has advice for
// these names.
func cause(err error) string {
	var response minio.ErrorResponse
	switch {
	case errors.Is(err, archive.ErrOtherStore):
		return "OtherStore"
	case errors.Is(err, archive.ErrClone):
		return "Clone"
	case errors.Is(err, errHangs):
		return "FolderHangs"
	case errors.As(err, new(*tls.CertificateVerificationError)):
		return "Certificate"
	case errors.As(err, &response) && s3Code.MatchString(response.Code):
		return response.Code
	case archive.Reason(err) == "other" && isNotWritable(err):
		return "NotWritable"
	}
	return ""
}

func isNotWritable(err error) bool {
	return errors.Is(err, fs.ErrPermission) || errors.Is(err, syscall.EROFS) || errors.Is(err, syscall.ENOTDIR)
}

// listLimit is how long a directory may take to list its files.
const listLimit = 15 * time.Second

// list is archive.List, and reports a directory that does not answer. It goes on waiting: nothing can end a call to a
// network file system whose server is gone, and each further call would take another thread. A bucket has its own time
// limits.
func (r *runner) list(ctx context.Context, place archive.Place) ([]archive.Snapshot, error) {
	if r.Location.Dir != "" {
		timer := r.Clock.AfterFunc(listLimit, func() {
			r.report(fmt.Errorf("%w within %v. Check the file system of %s", errHangs, listLimit, place))
		})
		defer timer.Stop()
	}
	if r.List != nil {
		return r.List(ctx, place)
	}
	return archive.List(ctx, place)
}

// maxManifests is how many manifests tellObjects reads in one step.
const maxManifests = 50

// tellObjects exports how many objects the snapshots have, so that a cluster that has lost its data can be told from a
// new one. For each cluster id the newest snapshot that is not empty counts, because an empty cluster may have
// added empty ones.
func (r *runner) tellObjects(ctx context.Context, place archive.Place, all []archive.Snapshot) {
	counted := map[string]int64{}
	found := map[archive.ID]int64{}
	read := 0
	for _, s := range slices.Backward(all) {
		if found[s.ClusterID] > 0 {
			continue
		}
		objects, known := r.counted[s.Name]
		if !known && read >= maxManifests {
			continue
		}
		if !known {
			read++
			m, err := archive.ReadManifest(ctx, place, s.Name)
			if errors.Is(err, archive.ErrUnreachable) {
				read = maxManifests // each may take minutes
			}
			if err != nil {
				continue // a manifest that can't be read is no reason to make no snapshot
			}
			objects = m.Objects()
		}
		counted[s.Name] = objects
		found[s.ClusterID] = objects
	}
	r.counted = counted
	r.Metrics.Objects.WithLabelValues("own").Set(float64(found[r.Origin.ClusterID]))
	delete(found, r.Origin.ClusterID)
	other := int64(0)
	for _, objects := range found {
		other = max(other, objects)
	}
	r.Metrics.Objects.WithLabelValues("other").Set(float64(other))
}
