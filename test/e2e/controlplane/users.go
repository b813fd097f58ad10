// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package controlplane

import (
	"crypto/ecdsa"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"errors"
	"path/filepath"
)

// AddUser issues a client certificate, and returns the path of a kubeconfig with it. The user has no roles yet.
func (c *Cluster) AddUser(name string) (string, error) {
	ca, err := tls.LoadX509KeyPair(c.pki.cert(caName), c.pki.key(caName))
	if err != nil {
		return "", err
	}
	key, isECDSA := ca.PrivateKey.(*ecdsa.PrivateKey)
	if !isECDSA {
		return "", errors.New("the CA has no ECDSA key")
	}
	id := identity{file: "user-" + name, commonName: name}
	client := &x509.Certificate{Subject: pkix.Name{CommonName: name}, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}}
	if err := c.pki.issue(authority{cert: ca.Leaf, key: key}, id.file, client); err != nil {
		return "", err
	}
	path := filepath.Join(c.pki.dir, id.file+".kubeconfig")
	return path, writeKubeconfig(path, c.server, c.pki, id)
}

// ServingFiles returns the paths of a certificate for loopback, of its key, and of its CA.
func (c *Cluster) ServingFiles() (cert, key, ca string) {
	return c.pki.cert(servingName), c.pki.key(servingName), c.pki.cert(caName)
}
