// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package source

import (
	"bytes"
	"errors"
	"strings"
	"testing"

	"keelson.io/keelson/registry/object"
	"keelson.io/keelson/test/kmstest"
)

// TestPluginsOfSeveralFiles has a provider that kept its name when it moved to another plugin.
func TestPluginsOfSeveralFiles(t *testing.T) {
	const key = "/registry/secrets/shop/password"
	old, current := kmstest.New(t), kmstest.New(t)
	flags := Flags{encryptionConfigs: []string{current.Config("secrets"), old.Config("secrets"), old.Config("secrets")}}
	keys, err := flags.ReadKeys()
	if err != nil {
		t.Fatal(err)
	}

	for _, other := range []string{"plain", "k8s:enc:kms:v1:vault:x", "k8s:enc:kms:v2:vault2:x"} {
		value := []byte(other)
		if keys.HasPluginFor(value) || string(keys.Decrypt(t.Context(), key, value)) != other || keys.PluginError(t.Context(), key, value) != nil {
			t.Errorf("a plugin feels responsible for %q", other)
		}
	}

	for _, plugin := range []*kmstest.Plugin{old, current} {
		seal := plugin.Sealer()
		for range 10 {
			stored := seal(key, "content")
			if got, err := keys.Decrypt(t.Context(), key, stored), keys.PluginError(t.Context(), key, stored); string(got) != "content" || err != nil {
				t.Errorf("got %q and %v", got, err)
			}
		}
	}
	if got := old.Decrypts.Load(); got != 1 {
		t.Errorf("the old plugin got %d requests, want 1", got)
	}

	stored := old.Sealer()(key, "content")
	old.Stop()
	if got := keys.Decrypt(t.Context(), key, stored); !bytes.Equal(got, stored) {
		t.Errorf("the value has changed to %q", got)
	}
	err = keys.PluginError(t.Context(), key, stored)
	if !errors.Is(err, object.ErrEncrypted) {
		t.Fatalf("got %v, want an ErrEncrypted", err)
	}
	for _, plugin := range []*kmstest.Plugin{old, current} {
		if strings.Count(err.Error(), plugin.Socket()) != 1 {
			t.Errorf("%q does not name %s once", err, plugin.Socket())
		}
	}
}
