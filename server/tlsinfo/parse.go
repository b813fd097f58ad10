// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package tlsinfo

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"math/big"
	"strings"
	"time"

	"keelson.io/keelson/internal/pemfile"
)

// authority is a CA bundle.
type authority struct {
	pool *x509.CertPool
	ends time.Time // when the first certificate expires
}

// pair is a certificate with its key.
type pair struct {
	certificate *tls.Certificate
	chain       []*x509.Certificate // begins with the key's certificate
	ends        time.Time           // when the first certificate of the chain expires
}

// revocations are the serial numbers of a revocation list.
type revocations map[string]struct{}

func parsePair(contents [][]byte) (pair, error) {
	certificate, err := pemfile.KeyPair(contents[0], contents[1])
	if err != nil {
		return pair{}, err
	}
	p := pair{certificate: &certificate}
	for _, der := range certificate.Certificate {
		c, err := x509.ParseCertificate(der)
		if err != nil {
			return pair{}, err
		}
		p.chain = append(p.chain, c)
		p.ends = earlier(p.ends, c.NotAfter)
	}
	return p, nil
}

func parseAuthority(contents [][]byte) (authority, error) {
	a := authority{pool: x509.NewCertPool()}
	certificates, err := pemfile.Certificates(contents[0])
	for _, c := range certificates {
		a.pool.AddCert(c)
		a.ends = earlier(a.ends, c.NotAfter)
	}
	return a, err
}

// verify checks the chain of p as the other side of a handshake does.
func (a authority) verify(p pair, usage x509.ExtKeyUsage, now time.Time) error {
	intermediates := x509.NewCertPool()
	for _, c := range p.chain[1:] {
		intermediates.AddCert(c)
	}
	_, err := p.chain[0].Verify(x509.VerifyOptions{
		Roots: a.pool, Intermediates: intermediates, KeyUsages: []x509.ExtKeyUsage{usage}, CurrentTime: now,
	})
	return err
}

// parseMembersAuthority refuses a bundle with a key too, because rafthttp takes every block for a certificate.
func parseMembersAuthority(contents [][]byte) (authority, error) {
	for block, rest := pem.Decode(contents[0]); block != nil; block, rest = pem.Decode(rest) {
		if !strings.HasSuffix(block.Type, "CERTIFICATE") {
			return authority{}, fmt.Errorf("the CA bundle must contain only certificates. Remove the %s block from the file", block.Type)
		}
	}
	return parseAuthority(contents)
}

func parseRevocations(contents [][]byte) (revocations, error) {
	revoked := revocations{}
	lists, err := pemfile.RevocationLists(contents[0])
	for _, list := range lists {
		for _, entry := range list.RevokedCertificateEntries {
			revoked[serial(entry.SerialNumber)] = struct{}{}
		}
	}
	return revoked, err
}

// plainOnly returns a parser for files that rafthttp opens too, for the connections to other members. It refuses a file
// of which rafthttp would read less than parse.
func plainOnly[T any](parse func([][]byte) (T, error)) func([][]byte) (T, error) {
	return func(contents [][]byte) (T, error) {
		value, err := parse(contents)
		for _, content := range contents {
			if err == nil {
				err = pemfile.CheckPlain(content)
			}
		}
		return value, err
	}
}

// refuse returns an error if one of a client's certificates is revoked. The text is etcd's.
func (r revocations) refuse(certificates []*x509.Certificate) error {
	for _, c := range certificates {
		if _, ok := r[serial(c.SerialNumber)]; ok {
			return fmt.Errorf("transport: certificate serial %x revoked", c.SerialNumber.Bytes())
		}
	}
	return nil
}

func serial(n *big.Int) string { return string(n.Bytes()) }

func earlier(a, b time.Time) time.Time {
	if a.IsZero() || b.Before(a) {
		return b
	}
	return a
}
