// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package archive

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/minio/minio-go/v7/pkg/encrypt"

	"keelson.io/keelson/backup/archive/s3auth"
)

// role checks the settings of the role. Its Kind is empty if there is none.
func (s S3) role() (s3auth.Role, error) {
	r := s3auth.Role{Kind: strings.ToLower(strings.TrimSpace(s.Role)), Region: strings.TrimSpace(s.Region)}
	switch {
	case r.Kind == "" && s.RoleEndpoint != "":
		return r, errors.New("an endpoint is set for the S3 role, but the role itself is not set. " +
			"Set the role to web-identity, container or instance")
	case r.Kind == "":
		return r, nil
	case !slices.Contains([]string{s3auth.WebIdentity, s3auth.Container, s3auth.Instance}, r.Kind):
		return r, errors.New("the S3 role must be web-identity, container or instance. " +
			"This setting selects where the keys come from, and is not the name of an IAM role")
	case s.CredentialsFile != "":
		return r, errors.New("both an S3 role and a credentials file are set. Choose one")
	case s.RoleEndpoint == "":
		return r, nil
	}
	u, err := parseEndpoint(s.RoleEndpoint)
	if err != nil {
		return r, errors.New("the endpoint of the S3 role must look like https://sts.example.com or http://HOST:PORT")
	}
	r.Endpoint = u.String()
	return r, nil
}

// serverSide returns the encryption that the server is asked for, or nil.
func (s S3) serverSide() (encrypt.ServerSide, error) {
	key := strings.TrimSpace(s.KMSKeyID)
	switch mode := strings.ToLower(strings.TrimSpace(s.SSE)); {
	case strings.ContainsFunc(key, func(r rune) bool { return r <= ' ' || r > '~' }):
		return nil, errors.New("the KMS key is not a valid key ID, alias or ARN")
	case mode == "aws:kms", mode == "kms", mode == "sse-kms":
		return encrypt.NewSSEKMS(key, nil)
	case key != "":
		return nil, errors.New("a KMS key requires the server-side encryption aws:kms")
	case mode == "aes256", mode == "s3", mode == "sse-s3":
		return encrypt.NewSSE(), nil
	case mode != "":
		return nil, errors.New("the server-side encryption must be AES256 or aws:kms")
	}
	return nil, nil
}

// confirmEncryption removes an object that the server has not encrypted as asked. Some servers ignore the request. One
// object is enough to show that this server does not.
func (b *bucket) confirmEncryption(ctx context.Context, name string) error {
	if b.sse == nil || b.encrypts.Load() {
		return nil
	}
	info, err := b.stat(ctx, name)
	if err != nil {
		return err
	}
	if info.Metadata.Get(encrypt.SseGenericHeader) == "" {
		return errors.Join(fmt.Errorf("%w (%s): the server ignores requests for server-side encryption. "+
			"Turn that setting off, and encrypt the backups to an age key instead", ErrRefused, b.where),
			b.Remove(ctx, name))
	}
	b.encrypts.Store(true)
	return nil
}
