// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package source

import (
	"context"
	"fmt"
	"os"
	"slices"

	"github.com/jonboulle/clockwork"

	"keelson.io/keelson/ctl/versions"
	"keelson.io/keelson/internal/cmdline"
	"keelson.io/keelson/registry/object/manifest"
)

// decrypting is a source of objects that kube-apiserver has encrypted.
type decrypting struct {
	Source
	keys Keys
}

// Keys has the keys of each --encryption-config. After a rotation, old versions need the keys of an old file.
type Keys struct {
	files   []*manifest.Keys
	plugins []*kmsPlugin
}

// IsEmpty says that no file was passed.
func (k Keys) IsEmpty() bool { return k.files == nil }

// Decrypt tries the keys of each file, and the plugins of its KMS providers. It returns a value unchanged if it can't
// be decrypted, because one such value must not hide the others. PluginError tells the cause.
func (k Keys) Decrypt(ctx context.Context, key string, value []byte) []byte {
	for _, file := range k.files {
		value = file.Decrypt(key, value)
	}
	value, _ = k.askPlugins(ctx, key, value)
	return value
}

// PluginError says why the plugins can't decrypt a value. A plugin's client remembers a failure, so the plugin is
// rarely asked again. The error is nil if no plugin is responsible for the value. Errors: object.ErrEncrypted.
func (k Keys) PluginError(ctx context.Context, key string, value []byte) error {
	_, err := k.askPlugins(ctx, key, value)
	return err
}

// HasPluginFor says whether a file has the KMS provider that has encrypted a value.
func (k Keys) HasPluginFor(value []byte) bool {
	return slices.ContainsFunc(k.plugins, func(p *kmsPlugin) bool { return p.Encrypted(value) })
}

// askPlugins tries each plugin with the name in a value, because the files may have different sockets for one name.
func (k Keys) askPlugins(ctx context.Context, key string, value []byte) (_ []byte, failures error) {
	for _, p := range k.plugins {
		if !p.Encrypted(value) {
			continue
		}
		switch content, err := p.Decrypt(ctx, key, value); {
		case err == nil:
			return content, nil
		case failures == nil:
			failures = err
		default:
			failures = fmt.Errorf("%w. Also, %w", failures, err)
		}
	}
	return value, failures
}

// add adds the keys and the plugins of a file.
func (k *Keys) add(text []byte) error {
	file, err := manifest.ReadKeys(text)
	if err != nil {
		return cmdline.YAMLError(err)
	}
	k.files = append(k.files, file)
	for _, provider := range file.KMSProviders() {
		plugin, err := newKMSPlugin(provider, clockwork.NewRealClock())
		if err != nil {
			return err
		}
		if !slices.ContainsFunc(k.plugins, plugin.Equal) { // an old and a new file often have the same provider
			k.plugins = append(k.plugins, plugin)
		}
	}
	return nil
}

// ReadKeys returns the keys in kube-apiserver's files, for a command that does not call Open.
func (o *Flags) ReadKeys() (keys Keys, _ error) {
	for _, path := range o.encryptionConfigs {
		if path == "" { // a shell variable may be unset
			continue
		}
		text, err := os.ReadFile(path)
		if err != nil {
			return Keys{}, err
		}
		if err := keys.add(text); err != nil {
			return Keys{}, fmt.Errorf("%s: %w", path, err)
		}
	}
	return keys, nil
}

// withKeys returns a source that decrypts, if there are keys.
func (o *opener) withKeys(s Source) Source {
	if o.keys.files == nil || o.AsStored {
		return s
	}
	return &decrypting{s, o.keys}
}

// Read implements versions.Source.
func (d *decrypting) Read(ctx context.Context, q versions.Query, fn func(versions.Version) error) (versions.Period, error) {
	return d.Source.Read(ctx, q, d.decrypt(ctx, fn))
}

// Follow implements versions.Source.
func (d *decrypting) Follow(ctx context.Context, s versions.Selection, after int64, fn func(versions.Version) error) error {
	return d.Source.Follow(ctx, s, after, d.decrypt(ctx, fn))
}

func (d *decrypting) decrypt(ctx context.Context, fn func(versions.Version) error) func(versions.Version) error {
	return func(v versions.Version) error {
		v.Value, v.Before = d.keys.Decrypt(ctx, v.Key, v.Value), d.keys.Decrypt(ctx, v.Key, v.Before)
		return fn(v)
	}
}
