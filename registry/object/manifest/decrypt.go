// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package manifest

import (
	"bytes"
	"cmp"
	"crypto/aes"
	"crypto/cipher"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"golang.org/x/crypto/nacl/secretbox"
	"sigs.k8s.io/yaml"

	"keelson.io/keelson/registry/object"
)

// Keys are those by which kube-apiserver has encrypted objects.
type Keys struct {
	decrypters map[string][]decrypter // by the beginning of a value
	kms        []KMSProvider
}

// KMSProvider is a provider of version v2 whose keys are in a KMS.
type KMSProvider struct {
	// Endpoint is the socket of the provider's plugin, such as "unix:///run/kms.sock".
	Name, Endpoint string
	// Timeout is the time that the plugin has for an answer.
	Timeout time.Duration
}

// KMSProviders returns the KMS v2 providers. Decrypt can't decrypt their values, because that needs the KMS plugin.
func (k *Keys) KMSProviders() []KMSProvider { return k.kms }

// providerSettings has the fields of all providers.
type providerSettings struct {
	Keys []struct {
		Name   string `json:"name"`
		Secret string `json:"secret"`
	} `json:"keys"`

	// The other fields are those of a KMS.
	APIVersion string `json:"apiVersion"`
	Name       string `json:"name"`
	Endpoint   string `json:"endpoint"`
	Timeout    string `json:"timeout"`
}

// decrypter returns the content of a value, which follows the name of its encryption key. key is the object's in the
// store. ok is false if the value is damaged, or encrypted by another key of the same name.
type decrypter func(key string, value []byte) (content []byte, ok bool)

// providers make decrypters, by their names in the configuration.
var providers = map[string]func(secret []byte) (decrypter, error){
	"aescbc": newCBC, "aesgcm": newGCM, "secretbox": newSecretbox,
}

// ReadKeys returns the keys of kube-apiserver's EncryptionConfiguration. Those of a KMS are not in it: see
// KMSProviders.
func ReadKeys(file []byte) (*Keys, error) {
	var c struct {
		Kind      string `json:"kind"`
		Resources []struct {
			Providers []map[string]providerSettings `json:"providers"`
		} `json:"resources"`
	}
	unmarshal := json.Unmarshal // the YAML library refuses some JSON, such as the escape \/
	if !json.Valid(file) {
		unmarshal = func(data []byte, to any) error { return yaml.Unmarshal(data, to) }
	}
	if err := unmarshal(file, &c); err != nil {
		return nil, fmt.Errorf("can't parse the EncryptionConfiguration: %w", err)
	}
	if c.Kind != "EncryptionConfiguration" && c.Kind != "EncryptionConfig" { // Talos writes the older name
		return nil, fmt.Errorf("the file has the kind %q, not EncryptionConfiguration", c.Kind)
	}
	k := &Keys{decrypters: map[string][]decrypter{}}
	for _, resource := range c.Resources {
		for _, entry := range resource.Providers {
			for provider, settings := range entry {
				if err := k.addProvider(provider, settings); err != nil {
					return nil, err
				}
			}
		}
	}
	return k, nil
}

func (k *Keys) addProvider(provider string, s providerSettings) error {
	if provider == "kms" && s.APIVersion == "v2" {
		timeout, err := time.ParseDuration(cmp.Or(s.Timeout, "3s")) // kube-apiserver's default
		if err != nil || timeout <= 0 {
			return fmt.Errorf("the KMS provider %q has the invalid timeout %q. Use a positive duration such as 3s", s.Name, s.Timeout)
		}
		k.kms = append(k.kms, KMSProvider{Name: s.Name, Endpoint: s.Endpoint, Timeout: timeout})
	}
	for _, key := range s.Keys {
		if err := k.add(provider, key.Name, key.Secret); err != nil {
			return fmt.Errorf("can't use the %s key %q: %w", provider, key.Name, err)
		}
	}
	return nil
}

func (k *Keys) add(provider, name, encoded string) error {
	secret, err := base64.StdEncoding.DecodeString(encoded)
	if err != nil {
		return fmt.Errorf("the secret is not valid base64: %w", err)
	}
	newDecrypter := providers[provider]
	if newDecrypter == nil {
		return errors.New("the encryption provider is unknown")
	}
	d, err := newDecrypter(secret)
	prefix := "k8s:enc:" + provider + ":v1:" + name + ":"
	k.decrypters[prefix] = append(k.decrypters[prefix], d)
	return err
}

func newCBC(secret []byte) (decrypter, error) {
	block, err := aes.NewCipher(secret)
	return func(_ string, value []byte) ([]byte, bool) {
		if len(value) < 2*aes.BlockSize || len(value)%aes.BlockSize != 0 {
			return nil, false
		}
		content := make([]byte, len(value)-aes.BlockSize)
		cipher.NewCBCDecrypter(block, value[:aes.BlockSize]).CryptBlocks(content, value[aes.BlockSize:])
		// The last block is filled up with bytes that say how many they are.
		filler := content[len(content)-1:]
		content, ok := bytes.CutSuffix(content, bytes.Repeat(filler, int(filler[0])))
		return content, ok && filler[0] != 0 && isObject(content)
	}, err
}

// isObject tells an object from what another key makes of it. Unlike the other ciphers, CBC does not notice most of
// these.
func isObject(value []byte) bool {
	return bytes.HasPrefix(value, protobufPrefix) || bytes.HasPrefix(value, cborPrefix) || object.IsFrame(value) || json.Valid(value)
}

func newGCM(secret []byte) (decrypter, error) {
	block, err := aes.NewCipher(secret)
	if err != nil {
		return nil, err
	}
	gcm, err := cipher.NewGCM(block)
	return func(key string, value []byte) ([]byte, bool) {
		if len(value) < gcm.NonceSize() {
			return nil, false
		}
		content, err := gcm.Open(nil, value[:gcm.NonceSize()], value[gcm.NonceSize():], []byte(key))
		return content, err == nil
	}, err
}

func newSecretbox(secret []byte) (decrypter, error) {
	if len(secret) != 32 {
		return nil, fmt.Errorf("the secret must be 32 bytes long, not %d", len(secret))
	}
	return func(_ string, value []byte) ([]byte, bool) {
		const nonceBytes = 24
		if len(value) < nonceBytes {
			return nil, false
		}
		return secretbox.Open(nil, value[nonceBytes:], (*[nonceBytes]byte)(value), (*[32]byte)(secret))
	}, nil
}

// Decrypt returns the content of a value, which the store has under key. It returns the value itself if that is not
// encrypted, or if no key fits.
func (k *Keys) Decrypt(key string, value []byte) []byte {
	for prefix, decrypters := range k.decrypters { // the name of a key can contain colons
		encrypted, ok := bytes.CutPrefix(value, []byte(prefix))
		if !ok {
			continue
		}
		for _, decrypt := range decrypters {
			if content, ok := decrypt(key, encrypted); ok {
				return content
			}
		}
	}
	return value
}
