// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package object

import (
	"bytes"
	"crypto/aes"
	"fmt"
	"regexp"
	"strings"
)

// Encryption says by what kube-apiserver has encrypted a value.
type Encryption struct {
	// Provider is such as "aescbc", and Version its format, such as "v1".
	Provider, Version string
	// Key is the name that kube-apiserver's EncryptionConfiguration gives to the key or to the KMS plugin.
	Key string
	// KMSKey is the id that the KMS gives to its key. It is empty for other providers, and for a KMS of version v1.
	KMSKey string
	// Cut says that the name may go on after Key, with a colon.
	Cut bool
}

// ByKMS says that the key is in a KMS, so that decrypting the value takes the KMS plugin.
func (e Encryption) ByKMS() bool { return e.Provider == "kms" }

// String returns the provider with the key.
func (e Encryption) String() string {
	switch {
	case e.Cut:
		return fmt.Sprintf("%s with a key whose name begins with %q", e.Provider, e.Key)
	case !e.ByKMS():
		return fmt.Sprintf("%s with the key %q", e.Provider, e.Key)
	case e.KMSKey == "":
		return fmt.Sprintf("the KMS %q", e.Key)
	}
	return fmt.Sprintf("the KMS %q with the key %q", e.Key, e.KMSKey)
}

const (
	// maxEncryptionBytes bounds the names that EncryptionOf reads.
	maxEncryptionBytes = 3 * 253
	// maxKMSKeyBytes is the size of the longest id that kube-apiserver accepts.
	maxKMSKeyBytes = 1 << 10
)

// EncryptionOf reads the beginning of an encrypted value, "k8s:enc:PROVIDER:VERSION:KEY:". ok is false for others.
func EncryptionOf(value []byte) (e Encryption, ok bool) {
	rest, ok := bytes.CutPrefix(value, encryptedPrefix)
	parts := bytes.SplitN(rest[:min(len(rest), maxEncryptionBytes)], []byte(":"), 4)
	if !ok || len(parts) < 4 {
		return Encryption{}, false
	}
	e = Encryption{Provider: string(parts[0]), Version: string(parts[1]), Key: string(parts[2])}
	data := rest[len(e.Provider)+len(e.Version)+len(e.Key)+3:]
	if !e.ByKMS() || e.Version != "v2" { // kube-apiserver allows no colon in the name of such a KMS
		e.completeKey(data)
	} else if id, err := last(data, envelopeKeyID); err == nil && len(id.bytes) <= maxKMSKeyBytes {
		e.KMSKey = string(id.bytes)
	}
	return e, true
}

// nameBytes are those that the rest of a name is expected to have.
const nameBytes = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_.+/:"

// sureNameBytes is the length of a part of a name that random bytes imitate in one of a million values.
const sureNameBytes = 6

// completeKey adds the rest of a name that has colons, as k3s' names have after a rotation. data follows the first
// colon. Nothing marks the end of the name, and the random bytes after it may look like a part of it.
func (e *Encryption) completeKey(data []byte) {
	first, part := e.Key, 0 // part begins after the last colon
	for i, c := range data[:min(len(data), maxEncryptionBytes)] {
		if strings.IndexByte(nameBytes, c) < 0 {
			break
		}
		if c != ':' {
			continue
		}
		name, long := first+":"+string(data[:i]), i-part >= sureNameBytes
		part = i + 1
		switch {
		case e.Provider == "aescbc" && (len(data)-part)%aes.BlockSize != 0: // its data has whole blocks
		case e.Provider == "aescbc", e.ByKMS(), long, endsWithTime.MatchString(name):
			// The data of a KMS begins with a small number.
			e.Key, e.Cut = name, false
		default:
			e.Cut = true
		}
	}
}

var endsWithTime = regexp.MustCompile(`T\d\d:\d\d:\d\d(Z|[+-]\d\d:\d\d)$`)

// Whole returns the encryption as it is if the name ends with Key. Of 700 values of such a key, about one is Cut.
func (e Encryption) Whole() Encryption {
	e.Cut = false
	return e
}
