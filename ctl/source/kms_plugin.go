// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package source

import (
	"bytes"
	"context"
	"errors"
	"fmt"

	"github.com/jonboulle/clockwork"
	"k8s.io/apiserver/pkg/storage/value"
	"k8s.io/apiserver/pkg/storage/value/encrypt/envelope/kmsv2"
	"k8s.io/kms/pkg/util"

	"keelson.io/keelson/registry/object"
	"keelson.io/keelson/registry/object/manifest"
)

// kmsPlugin is the client of one provider's plugin. Several goroutines may use it.
type kmsPlugin struct {
	name     string
	prefix   []byte // of the provider's values
	dataKeys *dataKeys
}

// newKMSPlugin returns a client that connects only when it needs a data key.
func newKMSPlugin(provider manifest.KMSProvider, clock clockwork.Clock) (*kmsPlugin, error) {
	path, err := util.ParseEndpoint(provider.Endpoint)
	if err != nil || path == "" {
		return nil, fmt.Errorf("the KMS provider %q has the invalid endpoint %q. Use the form unix:///PATH", provider.Name, provider.Endpoint)
	}
	return &kmsPlugin{
		name:     provider.Name,
		prefix:   []byte("k8s:enc:kms:v2:" + provider.Name + ":"),
		dataKeys: newDataKeys(kmsSocket{path: path, timeout: provider.Timeout}, clock),
	}, nil
}

// Equal says whether two clients ask the same plugin about the same values.
func (p *kmsPlugin) Equal(other *kmsPlugin) bool {
	return p.name == other.name && p.dataKeys.socket.path == other.dataKeys.socket.path
}

// Encrypted says whether a value was encrypted by a provider with this name.
func (p *kmsPlugin) Encrypted(stored []byte) bool { return bytes.HasPrefix(stored, p.prefix) }

// Decrypt returns the content of a value that the store has under key. Errors: object.ErrEncrypted, in a text that
// names the plugin and its key, and says what to do.
func (p *kmsPlugin) Decrypt(ctx context.Context, key string, stored []byte) ([]byte, error) {
	content, err := p.open(ctx, key, bytes.TrimPrefix(stored, p.prefix))
	if err == nil {
		return content, nil
	}
	var why reason
	if !errors.As(err, &why) {
		why = reason(fmt.Sprintf("the value is corrupt, or the plugin's key does not fit it (%.300q). "+
			"Check the plugin's keys, or use another version of the object", err))
	}
	e, _ := object.EncryptionOf(stored)
	return nil, decryptError(fmt.Sprintf("the KMS plugin %q at %q can't decrypt with the key %q, because %s",
		p.name, p.dataKeys.socket.path, e.KMSKey, why))
}

func (p *kmsPlugin) open(ctx context.Context, key string, envelope []byte) ([]byte, error) {
	if key == "" { // the transformer would panic
		return nil, reason("the object's etcd key is empty. Pass the key under which the value is stored")
	}
	// A transformer's own cache has no bound, so each value gets a new transformer. Its state is only for writing.
	noState := func() (kmsv2.State, error) { return kmsv2.State{}, nil }
	transformer := kmsv2.NewEnvelopeTransformer(p.dataKeys, p.name, noState, "")
	content, _, err := transformer.TransformFromStorage(ctx, envelope, value.DefaultContext(key))
	return content, err
}

// decryptError is an object.ErrEncrypted with a text of its own.
type decryptError string

func (e decryptError) Error() string { return string(e) }

func (decryptError) Unwrap() error { return object.ErrEncrypted }
