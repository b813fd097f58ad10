// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package history

import (
	"context"
	"errors"
	"fmt"

	"keelson.io/keelson/ctl/source"
	"keelson.io/keelson/ctl/versions"
	metadata "keelson.io/keelson/registry/object"
)

// Unreadable adds to an error of decoding which object it is about, and what to do. An object.ErrEncrypted stays one.
func (o *Reader) Unreadable(v versions.Version, err error) error {
	if errors.Is(err, metadata.ErrEncrypted) {
		err = o.whyEncrypted(v, err)
	}
	return fmt.Errorf("can't read %s at revision %d: %w", v.Key, v.Revision, err)
}

// whyEncrypted explains why the source has left a value encrypted.
func (o *Reader) whyEncrypted(v versions.Version, err error) error {
	keys := o.From.Keys
	switch e, _ := metadata.EncryptionOf(v.Value); {
	case o.From.Kind == source.Service && Decryptable(e):
		return fmt.Errorf("%w. The history service can't decrypt it. Ask an administrator to restart the service with that key "+
			"in its --encryption-config, and to check the KMS plugin if there is one", err)
	case !e.ByKMS():
		return fmt.Errorf("%w. Pass --encryption-config with an EncryptionConfiguration file that contains this key's name and secret. "+
			"After a key rotation, pass the flag twice, for the old and the new file", err)
	case !Decryptable(e):
		return fmt.Errorf("%w. Only kube-apiserver can decrypt it, because keelsonctl supports KMS v2 but not KMS v1", err)
	case !keys.HasPluginFor(v.Value):
		return fmt.Errorf("%w. Pass --encryption-config with an EncryptionConfiguration file that contains this KMS provider", err)
	}
	// The provider's timeout limits the wait, if the plugin is asked at all.
	if failure := keys.PluginError(context.Background(), v.Key, v.Value); failure != nil {
		return failure
	}
	return fmt.Errorf("%w. The KMS plugin failed when the object was read, but works now. Try again", err)
}

// Decryptable says whether --encryption-config can give the key for an encryption.
func Decryptable(e metadata.Encryption) bool { return !e.ByKMS() || e.Version == "v2" }

// WarnOfPlugin warns if a KMS plugin can't decrypt a version. Lists show such a version as encrypted, and do not fail.
func (o *Reader) WarnOfPlugin(ctx context.Context, v versions.Version) {
	if err := o.From.Keys.PluginError(ctx, v.Key, v.Value); err != nil && ctx.Err() == nil {
		o.warnOnce(err.Error())
	}
}
