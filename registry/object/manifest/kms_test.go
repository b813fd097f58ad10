// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package manifest

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"k8s.io/apiserver/pkg/storage/value"
	"k8s.io/apiserver/pkg/storage/value/encrypt/envelope/kmsv2"
	"k8s.io/kms/pkg/service"

	"keelson.io/keelson/registry/object"
)

// plugin is a KMS with one key, which it uses for nothing: kube-apiserver's key stays as it is.
type plugin struct{ keyID string }

func (p plugin) Status(context.Context) (*service.StatusResponse, error) {
	return &service.StatusResponse{Version: kmsv2.KMSAPIVersionv2, Healthz: "ok", KeyID: p.keyID}, nil
}

func (p plugin) Encrypt(_ context.Context, _ string, data []byte) (*service.EncryptResponse, error) {
	return &service.EncryptResponse{Ciphertext: data, KeyID: p.keyID}, nil
}

func (p plugin) Decrypt(_ context.Context, _ string, r *service.DecryptRequest) ([]byte, error) {
	return r.Ciphertext, nil
}

// TestEncryptionByKMS covers that a value names the KMS and its key. kube-apiserver's code encrypts it.
func TestEncryptionByKMS(t *testing.T) {
	const key, name, keyID = "/registry/secrets/shop/password", "vault", "arn:aws:kms:eu-central-1:111122223333:key/1234"
	transformer, made, cacheKey, err := kmsv2.GenerateTransformer(t.Context(), "uid", plugin{keyID}, true)
	if err != nil {
		t.Fatal(err)
	}
	state := func() (kmsv2.State, error) {
		return kmsv2.State{
			Transformer: transformer, CacheKey: cacheKey, ExpirationTimestamp: time.Now().Add(time.Hour), KMSProviderName: name,
			EncryptedObjectKeyID: made.KeyID, EncryptedObjectEncryptedDEKSource: made.EncryptedDEKSource,
			EncryptedObjectEncryptedDEKSourceType: made.EncryptedDEKSourceType,
		}, nil
	}
	stored, err := kmsv2.NewEnvelopeTransformer(plugin{keyID}, name, state, "").TransformToStorage(t.Context(), []byte("k8s\x00content"), value.DefaultContext(key))
	if err != nil {
		t.Fatal(err)
	}
	encrypted := append([]byte("k8s:enc:kms:v2:"+name+":"), stored...)
	want := object.Encryption{Provider: "kms", Version: "v2", Key: name, KMSKey: keyID}
	if got, ok := object.EncryptionOf(encrypted); !ok || got != want {
		t.Errorf("%+v, want %+v", got, want)
	}
	if _, err := Decode(encrypted); !errors.Is(err, object.ErrEncrypted) || !strings.Contains(err.Error(), `by the KMS "vault" with the key "`+keyID) {
		t.Error(err)
	}
}

func TestKMSProviders(t *testing.T) {
	const file = `kind: EncryptionConfiguration
resources:
- providers:
  - kms: {apiVersion: v2, name: vault, endpoint: "unix:///vault.sock", timeout: 1m30s}
  - kms: {name: first, endpoint: "unix:///first.sock", cachesize: 100}
- providers:
  - kms: {apiVersion: v2, name: cloud, endpoint: "unix:///@cloud"}
`
	keys, err := ReadKeys([]byte(file))
	if err != nil {
		t.Fatal(err)
	}
	want := []KMSProvider{{"vault", "unix:///vault.sock", 90 * time.Second}, {"cloud", "unix:///@cloud", 3 * time.Second}}
	if got := keys.KMSProviders(); !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
	for _, timeout := range []string{"3", "0s", "soon"} {
		if _, err := ReadKeys([]byte(strings.Replace(file, "1m30s", timeout, 1))); err == nil || !strings.Contains(err.Error(), "invalid timeout") {
			t.Errorf("the timeout %s: %v", timeout, err)
		}
	}
}
