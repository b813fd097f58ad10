// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package archive

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"net/http"
	"strings"
	"sync/atomic"

	"github.com/jonboulle/clockwork"
	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/minio/minio-go/v7/pkg/s3utils"

	"keelson.io/keelson/backup/archive/s3auth"
)

// CheckFiles returns the faults of the credentials and certificates that show without asking a helper or a role.
func (s S3) CheckFiles(ctx context.Context, clock clockwork.Clock) error {
	_, _, err := s.load(ctx, clock)
	return err
}

// load reads the credentials and certificates.
func (s S3) load(ctx context.Context, clock clockwork.Clock) (*s3auth.Keys, *tls.Config, error) {
	role, err := s.role()
	if err != nil {
		return nil, nil, err
	}
	config := &tls.Config{MinVersion: tls.VersionTLS12}
	if s.CAFile != "" {
		if config.RootCAs, err = s3auth.Authorities(ctx, clock, s.CAFile); err != nil {
			return nil, nil, fmt.Errorf("%w, because the CA file cannot be used: %w", errCredentials, err)
		}
	}
	var source *s3auth.Keys
	if role.Kind == "" {
		source, err = s3auth.Load(ctx, clock, s.CredentialsFile)
	} else {
		role.Transport = newTransport(config, clock) // a private S3 server is its own token service
		source, err = role.Load(clock)
	}
	if err != nil {
		return nil, nil, fmt.Errorf("%w: %w", errCredentials, err)
	}
	return source, config, nil
}

func openBucket(ctx context.Context, s S3, session *Session, clock clockwork.Clock) (*bucket, error) {
	a, err := s.address()
	if err != nil {
		return nil, err
	}
	source, config, err := s.load(ctx, clock)
	if err != nil {
		return nil, err
	}
	if session != nil {
		session.keys.Share(source)
	}
	b, err := a.connect(&keys{ctx: ctx, source: source}, newTransport(config, clock), clock)
	if err == nil && session != nil {
		b.session = session
	}
	return b, err
}

// connect returns the bucket. It fetches the keys, so that missing ones are an error at once.
func (a address) connect(k *keys, transport http.RoundTripper, clock clockwork.Clock) (*bucket, error) {
	if _, err := k.Retrieve(); err != nil {
		return nil, err
	}
	if s3utils.IsAmazonEndpoint(a.endpoint) && !s3utils.IsAmazonExpressRegionalEndpoint(a.endpoint) {
		transport = &amazon{next: transport, address: a, keys: k}
	}
	core, err := minio.NewCore(a.endpoint.Host, &minio.Options{
		Creds: credentials.New(k), Secure: a.endpoint.Scheme == "https", Transport: transport, Region: a.region,
		BucketLookup: a.lookup, MaxRetries: attempts,
	})
	if err != nil {
		return nil, fmt.Errorf("archive: %w", err)
	}
	core.SetS3EnableDualstack(strings.Contains(a.endpoint.Host, "dualstack"))
	return &bucket{
		core: *core, bucket: a.bucket, folder: a.folder, where: a.String(), clock: clock, keys: k,
		sse: a.sse, encrypts: new(atomic.Bool), answered: new(atomic.Bool), session: new(Session),
	}, nil
}

// keys is the client's credentials.Provider.
type keys struct {
	ctx    context.Context // of Open; the client would let a helper outlive its request
	source *s3auth.Keys
	last   atomic.Pointer[credentials.Value]
}

// Retrieve implements credentials.Provider.
func (k *keys) Retrieve() (credentials.Value, error) {
	value, err := k.source.Get(k.ctx)
	if err != nil {
		return value, fmt.Errorf("%w: %w", errCredentials, err)
	}
	k.last.Store(&value)
	return value, nil
}

// RetrieveWithCredContext implements credentials.Provider.
func (k *keys) RetrieveWithCredContext(*credentials.CredContext) (credentials.Value, error) {
	return k.Retrieve()
}

// IsExpired implements credentials.Provider. The source knows when to renew, so the client asks it for each request.
func (*keys) IsExpired() bool { return true }

// minSecret is the length below which a secret is taken for a part of ordinary words.
const minSecret = 8

// hide takes the secrets out of a server's message. The error page of a proxy may repeat the request.
func (k *keys) hide(message string) string {
	value := k.last.Load()
	for _, secret := range []string{value.SessionToken, value.SecretAccessKey} {
		if len(secret) < minSecret {
			continue
		}
		// The client shortens a long message, so that only the beginning of a token may be there.
		if before, _, found := strings.Cut(message, secret[:minSecret]); found {
			message = before + "(hidden)"
		}
	}
	return message
}

// newTransport returns connections that end when they stand still.
func newTransport(config *tls.Config, clock clockwork.Clock) *http.Transport {
	dialer := &net.Dialer{Timeout: stallTimeout}
	return &http.Transport{
		Proxy:           http.ProxyFromEnvironment,
		TLSClientConfig: config,
		DialContext: func(ctx context.Context, network, address string) (net.Conn, error) {
			c, err := dialer.DialContext(ctx, network, address)
			if err != nil {
				return nil, err
			}
			return &conn{Conn: c, clock: clock}, nil
		},
		TLSHandshakeTimeout: stallTimeout,
		IdleConnTimeout:     stallTimeout,
		DisableCompression:  true, // the bytes are to be those that were stored
	}
}

// conn is a connection on which bytes must move, in either direction.
type conn struct {
	net.Conn
	clock clockwork.Clock
}

// Read implements net.Conn.
func (c *conn) Read(p []byte) (int, error) {
	if err := c.extend(); err != nil {
		return 0, err
	}
	return c.Conn.Read(p)
}

// Write implements net.Conn.
func (c *conn) Write(p []byte) (int, error) {
	if err := c.extend(); err != nil {
		return 0, err
	}
	return c.Conn.Write(p)
}

// extend holds for calls that wait, too: an upload keeps alive the reading of its response.
func (c *conn) extend() error { return c.SetDeadline(c.clock.Now().Add(stallTimeout)) }
