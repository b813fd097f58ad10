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
	keys Keys
}

// Keys has the keys of each --encryption-config. After a rotation, old versions need the keys of an old file.
type Keys []*manifest.Keys

// Decrypt tries the keys of each file. It returns a value unchanged if it can't be decrypted.
func (k Keys) Decrypt(key string, value []byte) []byte {
	for _, file := range k {
		value = file.Decrypt(key, value)
	}
	return value
}

// ReadKeys returns the keys in kube-apiserver's files. It reads them once, because a file may be a pipe.
func (o *Flags) ReadKeys() (keys Keys, _ error) {
	if o.keys != nil {
		return o.keys, nil
	}
	for _, path := range o.encryptionConfigs {
		if path == "" { // a shell variable may be unset
			continue
		}
		text, err := os.ReadFile(path)
		if err != nil {
			return nil, err
		}
		file, err := manifest.ReadKeys(text)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", path, setting.YAMLError(err))
		}
		keys = append(keys, file)
	}
	o.keys = keys
	return keys, nil
}

// withKeys returns a source that decrypts, if there are keys.
func (o *Flags) withKeys(s Source) Source {
	if o.keys == nil || o.AsStored {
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
