// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package s3auth

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/jonboulle/clockwork"
	"github.com/minio/minio-go/v7/pkg/credentials"
)

// Keys sign requests. Temporary ones are fetched again before they expire.
type Keys struct {
	clock clockwork.Clock
	fetch func(context.Context) (credentials.Value, error)
	// from names the service or the helper of fetch.
	from string
	*held
}

// held are the keys in use.
type held struct {
	mu    sync.Mutex
	value credentials.Value
	renew time.Time // zero: never
	// These two need no mu, which is held during a fetch.
	temporary, rejected atomic.Bool
}

// Cache keeps temporary keys for the next Keys. A service that is down then stops nobody whose keys are valid.
type Cache struct {
	mu   sync.Mutex
	last *Keys
}

// Share gives new Keys the value of the last ones, if it came from the same service and has an end. Keys without an
// end are replaced in their file or their helper, so they are read anew.
func (c *Cache) Share(k *Keys) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if last := c.last; last != nil && k.fetch != nil && last.from == k.from && last.temporary.Load() {
		k.held = last.held
	}
	c.last = k
}

// Load reads a credentials file, or the environment variables if the path is empty. It runs no helper.
func Load(ctx context.Context, clock clockwork.Clock, path string) (*Keys, error) {
	k := &Keys{clock: clock, held: new(held)}
	if path == "" {
		// A Secret of Kubernetes that was made by echo ends with a line end.
		variable := func(name string) string { return strings.TrimSpace(os.Getenv(name)) }
		k.value = credentials.Value{
			AccessKeyID:     cmp.Or(variable("AWS_ACCESS_KEY_ID"), variable("AWS_ACCESS_KEY")),
			SecretAccessKey: cmp.Or(variable("AWS_SECRET_ACCESS_KEY"), variable("AWS_SECRET_KEY")),
			SessionToken:    variable("AWS_SESSION_TOKEN"),
		}
		if k.value.AccessKeyID == "" || k.value.SecretAccessKey == "" {
			return nil, errors.New("AWS_ACCESS_KEY_ID or AWS_SECRET_ACCESS_KEY is not set. " +
				"Set both environment variables, or set aws_access_key_id and aws_secret_access_key in a credentials file")
		}
		return k, nil
	}
	text, err := ReadFile(ctx, clock, path)
	if err != nil {
		return nil, err
	}
	name := cmp.Or(strings.TrimSpace(os.Getenv("AWS_PROFILE")), defaultProfile)
	p, err := parseProfile(text, name)
	if err == nil {
		err = k.use(p, path, name)
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return k, nil
}

// use takes the keys of a profile, or the way to them, in the order of Amazon's SDK for Go.
func (k *Keys) use(p profile, path, name string) error {
	k.from = fmt.Sprint(path, name, p["sso_account_id"], p["sso_role_name"], p["credential_process"])
	id := p["aws_access_key_id"]
	secret := p["aws_secret_access_key"]
	switch {
	case id != "" && secret != "":
		k.value = credentials.Value{AccessKeyID: id, SecretAccessKey: secret, SessionToken: p["aws_session_token"]}
	case id+secret == "" && p["sso_role_name"] != "":
		k.fetch = func(ctx context.Context) (credentials.Value, error) {
			value, err := credentials.NewFileAWSCredentials(path, name).GetWithContext(&credentials.CredContext{Context: ctx})
			if err != nil { // it may quote the file
				return value, fmt.Errorf("the credentials file %s uses SSO for the profile [%s], but SSO returned no keys. "+
					"Run aws sso login, and check the sso_ settings", path, name)
			}
			return value, nil
		}
	case id+secret == "" && p["credential_process"] != "":
		command, err := splitCommand(p["credential_process"])
		if err != nil {
			return err
		}
		k.fetch = func(ctx context.Context) (credentials.Value, error) { return runHelper(ctx, command) }
	default:
		return fmt.Errorf("the profile [%s] is incomplete. Either set both aws_access_key_id and aws_secret_access_key, "+
			"or set only credential_process", name)
	}
	return nil
}

// retryPause is the time after which a renewal that has failed is tried again, while the keys are valid.
const retryPause = time.Minute

// Get returns keys that are valid.
func (k *Keys) Get(ctx context.Context) (credentials.Value, error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	rejected := k.rejected.Swap(false) && k.fetch != nil
	renewalDue := !k.renew.IsZero() && !k.clock.Now().Before(k.renew)
	if rejected || k.value.AccessKeyID == "" || renewalDue {
		if err := k.replace(ctx); err != nil {
			return credentials.Value{}, err
		}
	}
	k.value.SignerType = credentials.SignatureV4
	return k.value, nil
}

// replace fetches keys. A failure is an error only if the old ones have expired.
func (k *Keys) replace(ctx context.Context) error {
	ctx, cancel := limited(ctx, k.clock)
	defer cancel()
	value, err := k.fetch(ctx)
	if err != nil {
		left := k.clock.Until(k.value.Expiration)
		if left <= 0 {
			return err
		}
		k.renew = k.clock.Now().Add(min(retryPause, left))
		return nil
	}
	k.value = value
	k.renew = time.Time{}
	k.temporary.Store(!value.Expiration.IsZero())
	if !value.Expiration.IsZero() { // early, because a request takes time, and clocks differ
		k.renew = value.Expiration.Add(-k.clock.Until(value.Expiration) / 5)
	}
	return nil
}

// Rejected says that a server has refused the keys. The next Get asks for others.
func (k *Keys) Rejected() { k.rejected.Store(true) }
