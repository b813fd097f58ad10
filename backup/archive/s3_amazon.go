// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package archive

import (
	"errors"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/minio/minio-go/v7/pkg/s3utils"
	"github.com/minio/minio-go/v7/pkg/signer"
)

// amazon sends requests to the endpoint that was configured. The client replaces every endpoint of Amazon by a name
// from its own table, and has no option against that. A firewall or a proxy may allow only the configured name, and the
// table gives us-east-1 for a region that is newer than the client.
type amazon struct {
	next http.RoundTripper
	address
	keys *keys
	// referred is set when the global endpoint has said that it does not serve the bucket.
	referred atomic.Bool
	// served is set when it has given another answer.
	served atomic.Bool
}

// signedRegion finds the region in the header Authorization.
var signedRegion = regexp.MustCompile(`/\d{8}/([^/]+)/s3/aws4_request`)

// referrals are the answers of the global endpoint for a bucket that only its region's endpoint serves.
var referrals = []int{http.StatusMovedPermanently, http.StatusTemporaryRedirect, http.StatusBadRequest}

// RoundTrip implements http.RoundTripper.
func (a *amazon) RoundTrip(r *http.Request) (*http.Response, error) {
	host := a.endpoint.Host
	if strings.HasPrefix(r.URL.Host, a.bucket+".") {
		host = a.bucket + "." + host
	}
	region := signedRegion.FindStringSubmatch(r.Header.Get("Authorization"))
	if r.URL.Host == host || region == nil || a.referred.Load() {
		return a.next.RoundTrip(r)
	}
	moved := r.Clone(r.Context())
	moved.URL.Host = host
	moved.Host = host
	k := a.keys.last.Load() // the signature covers the host
	response, err := a.next.RoundTrip(signer.SignV4(*moved, k.AccessKeyID, k.SecretAccessKey, k.SessionToken, region[1]))
	global := s3utils.GetRegionFromURL(a.endpoint) == ""
	if err != nil || !global {
		return response, err
	}
	if r.Body != nil && a.served.Load() { // the endpoint serves the bucket, so a refusal is about this upload
		return response, nil
	}
	if !slices.Contains(referrals, response.StatusCode) {
		a.served.Store(true)
		return response, nil
	}
	_ = response.Body.Close() // it was not needed
	a.referred.Store(true)
	if r.Body != nil { // only the client can send it again, and does so after an error
		return nil, errors.New("the global endpoint of Amazon S3 does not serve this bucket")
	}
	return a.next.RoundTrip(r)
}
