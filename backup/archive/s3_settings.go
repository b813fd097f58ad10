// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package archive

import (
	"errors"
	"fmt"
	"net"
	"net/url"
	"path"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/encrypt"
	"github.com/minio/minio-go/v7/pkg/s3utils"
)

// address is what the settings of an S3 mean, however they are spelled.
type address struct {
	endpoint url.URL // only a scheme and a host, which has no default port
	bucket   string
	folder   string // empty, or with a slash at its end
	region   string
	lookup   minio.BucketLookupType
	sse      encrypt.ServerSide // nil: the bucket's default
}

// lookups are the values of S3.BucketLookup, and the other names under which people know them.
var lookups = map[string]minio.BucketLookupType{
	"": minio.BucketLookupAuto, "auto": minio.BucketLookupAuto, "path": minio.BucketLookupPath,
	"dns": minio.BucketLookupDNS, "virtual": minio.BucketLookupDNS, "virtual-host": minio.BucketLookupDNS,
}

// address checks the settings. Its errors quote no value that may be a URL, because a URL may have a password in it.
func (s S3) address() (address, error) {
	a := address{region: strings.TrimSpace(s.Region)}
	var endpoint, bucket, folder, region, lookup error
	a.endpoint, endpoint = parseEndpoint(s.Endpoint)
	a.bucket, bucket = parseBucket(s.Bucket)
	a.folder, folder = parseFolder(s.Folder)
	if strings.ContainsFunc(a.region, func(r rune) bool { return r <= ' ' || r > '~' || strings.ContainsRune(`/,"'`, r) }) {
		region = errors.New("the S3 region is invalid. It must look like eu-central-1")
	}
	var known bool
	if a.lookup, known = lookups[strings.ToLower(strings.TrimSpace(s.BucketLookup))]; !known {
		lookup = fmt.Errorf("the S3 bucket lookup type %q is invalid. It must be auto, dns or path", s.BucketLookup)
	}
	var sse error
	a.sse, sse = s.serverSide()
	_, role := s.role()
	if err := errors.Join(endpoint, bucket, folder, region, lookup, sse, role); err != nil {
		return address{}, err
	}
	return a, a.checkHost()
}

func parseEndpoint(text string) (url.URL, error) {
	text = strings.TrimSpace(text)
	if strings.Contains(text, "@") {
		return url.URL{}, errors.New("the S3 endpoint contains a user name or a password. Put the keys into the credentials file instead")
	}
	if !strings.Contains(text, "://") {
		text = "https://" + text
	}
	const form = "the S3 endpoint must look like https://s3.example.com or https://s3.example.com:9000"
	u, err := url.Parse(text)
	switch {
	case err != nil || u.Hostname() == "" || strings.HasSuffix(u.Host, ":"):
		return url.URL{}, errors.New(form)
	case u.Scheme != "https" && u.Scheme != "http":
		return url.URL{}, errors.New(form)
	case strings.Trim(u.Path, "/") != "" || u.RawQuery != "" || u.Fragment != "":
		return url.URL{}, errors.New(form + ". It must end after the host, because the bucket and the prefix are set separately")
	}
	host := strings.ToLower(u.Host)
	defaultPort := "443"
	if u.Scheme == "http" {
		defaultPort = "80"
	}
	switch port := u.Port(); port {
	case "":
	case defaultPort:
		host = strings.TrimSuffix(host, ":"+port)
	default:
		if n, err := strconv.ParseUint(port, 10, 16); err != nil || n == 0 {
			return url.URL{}, errors.New(form + ". Its port must be between 1 and 65535")
		}
	}
	// The client has more rules for hosts, and would tell of them only when the location is opened.
	if _, err := minio.New(host, &minio.Options{}); err != nil {
		return url.URL{}, fmt.Errorf("%s: %w", form, err)
	}
	return url.URL{Scheme: u.Scheme, Host: host}, nil
}

// parseBucket takes every name that some server allows. Ceph, for one, has capitals and a colon in its names.
func parseBucket(text string) (string, error) {
	name := strings.Trim(strings.TrimPrefix(strings.TrimSpace(text), "s3://"), "/")
	switch {
	case name == "":
		return "", errors.New("the name of the S3 bucket is missing")
	case strings.ContainsAny(name, "/@"):
		return "", errors.New("the name of the S3 bucket contains a / or an @. " +
			"Pass only the name, and set the prefix, the endpoint and the keys separately")
	case s3utils.CheckValidBucketName(name) != nil:
		return "", fmt.Errorf("the S3 bucket name %q is invalid. "+
			"A name has 3 to 63 letters, digits, dots and hyphens, begins and ends with a letter or digit, and is not an IP address", name)
	}
	return name, nil
}

// parseFolder reads an S3 prefix as a file system would read a path. S3 takes "./a" and "a//b" literally, or refuses
// them.
func parseFolder(text string) (string, error) {
	text = strings.TrimSpace(text)
	switch {
	case strings.Contains(text, "://"):
		return "", errors.New("the S3 prefix (folder) is a URL. Pass only the part after the bucket name")
	case slices.Contains(strings.Split(text, "/"), ".."), strings.ContainsFunc(text, unicode.IsControl), s3utils.CheckValidObjectNamePrefix(text) != nil:
		return "", fmt.Errorf("the S3 prefix (folder) %q is invalid. It must look like production/etcd", text)
	}
	return strings.TrimLeft(path.Clean("/"+text)+"/", "/"), nil
}

// checkHost returns an error if the bucket is to be a part of the host's name, and can't be one.
func (a address) checkHost() error {
	if a.lookup == minio.BucketLookupPath {
		return nil
	}
	if a.lookup == minio.BucketLookupAuto && !s3utils.IsVirtualHostSupported(a.endpoint, a.bucket) {
		return nil
	}
	name := a.bucket
	if !s3utils.IsAmazonEndpoint(a.endpoint) {
		name = strings.ReplaceAll(name, "_", "x") // Google allows it
	}
	switch {
	case net.ParseIP(a.endpoint.Hostname()) != nil:
		return errors.New("the S3 bucket lookup type dns requires an endpoint with a host name, not an IP address")
	case s3utils.CheckValidBucketNameStrict(name) != nil:
		return fmt.Errorf("the S3 bucket name %q cannot be part of a host name. Correct the name, or set the bucket lookup type to path",
			a.bucket)
	}
	return nil
}

// String names the location for people.
func (a address) String() string {
	return strings.TrimSuffix("s3://"+a.bucket+"/"+a.folder, "/") + " at " + a.endpoint.Host
}
