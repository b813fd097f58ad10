// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package tlsinfo

import (
	"os"
	"strings"
	"testing"

	"github.com/jonboulle/clockwork"
	"go.etcd.io/etcd/client/pkg/v3/transport"
	"go.uber.org/zap"

	"keelson.io/keelson/metrics"
	"keelson.io/keelson/test/harness"
)

const bom = "\ufeff"

func addBOM(t *testing.T, paths ...string) {
	t.Helper()
	for _, path := range paths {
		text, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		harness.WriteFile(t, path, append([]byte(bom), text...))
	}
}

// TestEveryRevocationCounts replaces the file of lists under a running server. The client's list is never the only one.
func TestEveryRevocationCounts(t *testing.T) {
	ca := harness.NewAuthority(t, "ca")
	server := ca.Issue(harness.Leaf{CN: "server", Hosts: []string{"server"}})
	pairs := []harness.Pair{ca.Issue(harness.Leaf{CN: "good"}), ca.Issue(harness.Leaf{CN: "revoked"})}
	good, revoked := ca.Client(pairs[0]), ca.Client(pairs[1])
	good.ServerName = "server"
	revoked.ServerName = "server"
	its, other := string(ca.RevokePEM(pairs[1])), string(ca.RevokePEM())
	path := t.TempDir() + "/crl"
	harness.WriteFile(t, path, []byte(bom+its+other))
	addBOM(t, server.CertFile, server.KeyFile, ca.File())
	f, logs := load(t, transport.TLSInfo{CertFile: server.CertFile, KeyFile: server.KeyFile, TrustedCAFile: ca.File(), CRLFile: path}, clockwork.NewRealClock())
	for name, file := range map[string]string{
		"BOM": bom + its + other, "BOM after cat": other + bom + its + other, "no newline": strings.TrimSpace(its) + other,
		"indented": "  " + its + other, "DER twice": string(ca.Revoke()) + string(ca.Revoke(pairs[1])),
		"cut": its[:100] + "\n" + other, "damaged": strings.Replace(its, "\n", "\n?", 1) + other,
	} {
		harness.WriteFile(t, path, []byte(file))
		if err, _ := shake(t, f, good); err != nil {
			t.Errorf("%s: the good client: %v", name, err)
		}
		if err, _ := shake(t, f, revoked); err == nil || !strings.Contains(err.Error(), "revoked") {
			t.Errorf("%s: the revoked client: %v", name, err)
		}
	}
	if n := logs.FilterMessageSnippet("cannot use a new TLS file").Len(); n != 2 {
		t.Errorf("%d files are refused, want the cut and the damaged one", n)
	}
}

func TestMembersFilesMustBePlain(t *testing.T) {
	for i, flag := range []string{"--peer-cert-file", "--peer-key-file", "--peer-trusted-ca-file"} {
		ca := harness.NewAuthority(t, "ca")
		pair := ca.Issue(harness.Leaf{CN: "member"})
		addBOM(t, []string{pair.CertFile, pair.KeyFile, ca.File()}[i])
		_, err := Load(Options{
			Prefix: "peer-", Logger: zap.NewNop(), Metrics: metrics.NewTLS(nil), Clock: clockwork.NewRealClock(),
			Info: transport.TLSInfo{CertFile: pair.CertFile, KeyFile: pair.KeyFile, TrustedCAFile: ca.File()},
		})
		if err == nil || !strings.Contains(err.Error(), flag) || !strings.Contains(err.Error(), "byte order mark") {
			t.Errorf("%s: %v", flag, err)
		}
	}
}

func TestMembersBundleWithAKey(t *testing.T) {
	ca := harness.NewAuthority(t, "ca")
	pair := ca.Issue(harness.Leaf{CN: "member"})
	bundle, bundleErr := os.ReadFile(ca.File())
	key, keyErr := os.ReadFile(pair.KeyFile)
	if bundleErr != nil || keyErr != nil {
		t.Fatal(bundleErr, keyErr)
	}
	harness.WriteFile(t, ca.File(), append(bundle, key...))
	_, err := Load(Options{
		Prefix: "peer-", Logger: zap.NewNop(), Metrics: metrics.NewTLS(nil), Clock: clockwork.NewRealClock(),
		Info: transport.TLSInfo{CertFile: pair.CertFile, KeyFile: pair.KeyFile, TrustedCAFile: ca.File()},
	})
	if err == nil || !strings.Contains(err.Error(), "--peer-trusted-ca-file") || !strings.Contains(err.Error(), "PRIVATE KEY") {
		t.Error(err)
	}
}
