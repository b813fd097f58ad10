// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package object

import (
	"math/rand/v2"
	"strings"
	"testing"
)

// TestNamesOfKeys puts random bytes after names with and without colons. No result may name a key that does not exist.
func TestNamesOfKeys(t *testing.T) {
	random := rand.NewChaCha8([32]byte{1})
	for _, provider := range []string{"aescbc", "aesgcm", "secretbox"} {
		for _, name := range []string{"key1", "key-2026-01-02T09:05:00Z", "key-2026-01-02T09:05:00+02:00", "team:1", "a:production"} {
			const values = 5000
			whole := 0
			for range values {
				data := make([]byte, 64)
				_, _ = random.Read(data) // never fails
				e, ok := EncryptionOf(append([]byte("k8s:enc:"+provider+":v1:"+name+":"), data...))
				cutAtColon := e.Cut && strings.HasPrefix(name, e.Key+":")
				rightKey := e.Key == name || cutAtColon
				if !ok || !rightKey {
					t.Fatalf("%s of %s before %q is read as %+v", name, provider, data, e)
				}
				if e.Key == name && !e.Cut {
					whole++
				}
			}
			short := provider != "aescbc" && name == "team:1"
			if !short && whole < values*99/100 {
				t.Errorf("%s of %s is whole in %d of %d values", name, provider, whole, values)
			}
		}
	}
}
