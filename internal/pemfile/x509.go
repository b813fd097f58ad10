// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package pemfile

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"encoding/asn1"
	"encoding/pem"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
)

// Certificates returns the certificates of a file, at least one. The file may also have their key.
func Certificates(file []byte) ([]*x509.Certificate, error) {
	return certificatesOf(file, func(*pem.Block) bool { return false })
}

// certificatesOf is Certificates, but leaves out a block that crypto/x509 refuses if dispensable says so.
func certificatesOf(file []byte, dispensable func(*pem.Block) bool) ([]*x509.Certificate, error) {
	blocks, err := decode(file)
	if err != nil {
		return nil, err
	}
	var certificates []*x509.Certificate
	for i, block := range blocks {
		if isKey(block) || strings.HasSuffix(block.Type, "PARAMETERS") {
			continue
		}
		c, err := x509.ParseCertificate(block.Bytes)
		if err == nil {
			certificates = append(certificates, c)
		} else if !dispensable(block) {
			return nil, fmt.Errorf("PEM block %d is not a valid certificate: %w", i+1, err)
		}
	}
	if len(certificates) == 0 {
		return nil, errors.New("the file contains no certificate in PEM form")
	}
	return certificates, nil
}

func isKey(block *pem.Block) bool { return strings.HasSuffix(block.Type, "PRIVATE KEY") }

// hasPassphrase says whether a key is encrypted, as PKCS #8 or in OpenSSL's older form.
func hasPassphrase(key *pem.Block) bool {
	return key.Type == "ENCRYPTED PRIVATE KEY" || key.Headers["DEK-Info"] != ""
}

// Pool returns the CAs of a bundle that verifies servers. It may be a whole system's, and these have old
// certificates that crypto/x509 refuses, such as one with a negative serial number. Such a certificate can verify
// nothing, so it is left out. One that has lost a part is an error.
func Pool(file []byte) (*x509.CertPool, error) {
	certificates, err := certificatesOf(file, func(block *pem.Block) bool {
		rest, err := asn1.Unmarshal(block.Bytes, new(asn1.RawValue))
		return block.Type == "CERTIFICATE" && err == nil && len(rest) == 0 && block.Bytes[0] == 0x30 // a sequence
	})
	if err != nil {
		return nil, err
	}
	pool := x509.NewCertPool()
	for _, c := range certificates {
		pool.AddCert(c)
	}
	return pool, nil
}

// ReadPool is Pool for the path of a file. An error names the file.
func ReadPool(path string) (*x509.CertPool, error) {
	file, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	pool, err := Pool(file)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return pool, nil
}

// KeyPair is tls.X509KeyPair for files in any of the forms that this package reads.
func KeyPair(certFile, keyFile []byte) (tls.Certificate, error) {
	chain, err := decode(certFile)
	if err != nil {
		return tls.Certificate{}, fmt.Errorf("invalid certificate file: %w", err)
	}
	keys, err := decode(keyFile)
	if err != nil {
		return tls.Certificate{}, fmt.Errorf("invalid key file: %w", err)
	}
	if i := slices.IndexFunc(keys, isKey); i >= 0 && hasPassphrase(keys[i]) {
		return tls.Certificate{}, errors.New("the key has a passphrase, which is not supported. Remove the passphrase with 'openssl pkey'")
	}
	return tls.X509KeyPair(encode(chain), encode(keys))
}

// ReadKeyPair is KeyPair for the paths of files. An error names the files.
func ReadKeyPair(certPath, keyPath string) (tls.Certificate, error) {
	certFile, certErr := os.ReadFile(certPath)
	keyFile, keyErr := os.ReadFile(keyPath)
	if err := errors.Join(certErr, keyErr); err != nil {
		return tls.Certificate{}, err
	}
	pair, err := KeyPair(certFile, keyFile)
	if err != nil {
		return pair, fmt.Errorf("%s, %s: %w", certPath, keyPath, err)
	}
	return pair, nil
}

func encode(blocks []*pem.Block) []byte {
	var file []byte
	for _, block := range blocks {
		file = append(file, pem.EncodeToMemory(block)...)
	}
	return file
}

// RevocationLists returns the lists of a file, at least one. They may be in DER form, as etcd wants it, or in PEM form,
// which most tools write.
func RevocationLists(file []byte) ([]*x509.RevocationList, error) {
	lists, rest, derErr := cutLists(file)
	blocks, err := decode(rest)
	switch {
	case len(blocks) == 0 && len(bytes.TrimSpace(rest)) > 0 && !bytes.Contains(rest, []byte("BEGIN")):
		return nil, fmt.Errorf("the file contains no revocation list in DER or PEM form at byte %d: %w",
			len(file)-len(rest), errors.Join(derErr, err))
	case err != nil:
		return nil, err
	}
	for i, block := range blocks {
		more, _, err := cutLists(block.Bytes)
		if err != nil {
			return nil, fmt.Errorf("PEM block %d is not a valid revocation list: %w", i+1, err)
		}
		lists = append(lists, more...)
	}
	if len(lists) == 0 {
		return nil, errors.New("the file contains no revocation list in DER or PEM form")
	}
	return lists, nil
}

// cutLists parses the lists at the start of der. The error says why the rest is no list. x509.ParseRevocationList alone
// ignores all that follows the first list.
func cutLists(der []byte) (lists []*x509.RevocationList, rest []byte, err error) {
	for len(der) > 0 {
		list, err := x509.ParseRevocationList(der)
		if err != nil {
			return lists, der, err
		}
		lists = append(lists, list)
		der = der[len(list.Raw):]
	}
	return lists, nil, nil
}
