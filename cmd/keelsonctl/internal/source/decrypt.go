// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package source

import (
	"context"
	"fmt"
	"os"

	"keelson.io/keelson/cmd/internal/setting"
	"keelson.io/keelson/cmd/keelsonctl/versions"
	"keelson.io/keelson/registry/object/manifest"
)

// decrypting is a source of objects that kube-apiserver has encrypted.
type decrypting struct {
	Source
	keys *manifest.Keys
}

// ReadKeys reads the keys from kube-apiserver's file. They are nil without --encryption-config.
func (o *Flags) ReadKeys() (*manifest.Keys, error) {
	if o.encryptionConfig == "" {
		return nil, nil
	}
	text, err := os.ReadFile(o.encryptionConfig)
	if err != nil {
		return nil, err
	}
	keys, err := manifest.ReadKeys(text)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", o.encryptionConfig, setting.YAMLError(err))
	}
	return keys, nil
}

// withKeys returns a source that decrypts, if there are keys.
func (o *Flags) withKeys(s Source) Source {
	if o.keys == nil {
		return s
	}
	return &decrypting{s, o.keys}
}

// Read implements versions.Source.
func (d *decrypting) Read(ctx context.Context, q versions.Query, fn func(versions.Version) error) (versions.Period, error) {
	return d.Source.Read(ctx, q, d.decrypt(fn))
}

// Follow implements versions.Source.
func (d *decrypting) Follow(ctx context.Context, s versions.Selection, after int64, fn func(versions.Version) error) error {
	return d.Source.Follow(ctx, s, after, d.decrypt(fn))
}

func (d *decrypting) decrypt(fn func(versions.Version) error) func(versions.Version) error {
	return func(v versions.Version) error {
		v.Value, v.Before = d.keys.Decrypt(v.Key, v.Value), d.keys.Decrypt(v.Key, v.Before)
		return fn(v)
	}
}
