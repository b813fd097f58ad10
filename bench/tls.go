// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package main

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"net"
	"os"
	"path/filepath"
	"time"
)

// identity is a CA and one certificate of it, which members and clients all use.
type identity struct {
	caFile, certFile, keyFile string
	client                    *tls.Config
}

// newIdentity makes an identity for loopback and further addresses, with its files in dir.
func newIdentity(dir string, addresses ...net.IP) (*identity, error) {
	ca, err := issue("bench CA", &x509.Certificate{IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign}, nil)
	if err != nil {
		return nil, err
	}
	own, err := issue("bench", &x509.Certificate{
		KeyUsage:    x509.KeyUsageDigitalSignature,
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
		IPAddresses: append(addresses, net.IPv4(127, 0, 0, 1)),
	}, ca)
	if err != nil {
		return nil, err
	}
	key, err := x509.MarshalPKCS8PrivateKey(own.PrivateKey)
	if err != nil {
		return nil, err
	}
	id := &identity{
		caFile: filepath.Join(dir, "ca.crt"), certFile: filepath.Join(dir, "bench.crt"), keyFile: filepath.Join(dir, "bench.key"),
		client: &tls.Config{RootCAs: x509.NewCertPool(), Certificates: []tls.Certificate{*own}},
	}
	id.client.RootCAs.AddCert(ca.Leaf)
	write := func(path, kind string, der []byte) error {
		return os.WriteFile(path, pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der}), 0o600)
	}
	return id, errors.Join(
		write(id.caFile, "CERTIFICATE", ca.Leaf.Raw), write(id.certFile, "CERTIFICATE", own.Leaf.Raw), write(id.keyFile, "PRIVATE KEY", key))
}

// issue makes a key and its certificate. Without a CA, the key signs the certificate itself.
func issue(name string, template *x509.Certificate, ca *tls.Certificate) (*tls.Certificate, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, err
	}
	template.Subject = pkix.Name{CommonName: name}
	template.NotBefore = time.Now().Add(-time.Hour)
	template.NotAfter = time.Now().AddDate(1, 0, 0)
	if ca == nil {
		ca = &tls.Certificate{Leaf: template, PrivateKey: key}
	}
	der, err := x509.CreateCertificate(rand.Reader, template, ca.Leaf, key.Public(), ca.PrivateKey)
	if err != nil {
		return nil, err
	}
	leaf, err := x509.ParseCertificate(der)
	return &tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key, Leaf: leaf}, err
}
