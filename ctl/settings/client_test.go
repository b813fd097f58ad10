// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package settings

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"keelson.io/keelson/test/harness"
)

func TestEndpoint(t *testing.T) {
	pair := harness.NewAuthority(t, "ca").Issue(harness.Leaf{Hosts: []string{"10.0.0.1", "n1.example"}})
	for listen, want := range map[string]string{
		"http://0.0.0.0:7":                       "http://127.0.0.1:7",
		"unix:///run/keelson/sock":               "unix:///run/keelson/sock",
		"https://127.0.0.1:7,https://10.0.0.1:7": "https://10.0.0.1:7",
		"https://[::]:7":                         "https://n1.example:7",
	} {
		m := mustParse(t, "ETCD_ADVERTISE_CLIENT_URLS=https://n1.example:7\nETCD_LISTEN_CLIENT_URLS="+listen+
			"\nETCD_CERT_FILE="+pair.CertFile+"\nETCD_KEY_FILE="+pair.KeyFile)
		if got := m.Endpoint(); got != want {
			t.Errorf("%s: %s, want %s", listen, got, want)
		}
	}
}

// TestClientPair offers one certificate after the other that is better for a client.
func TestClientPair(t *testing.T) {
	authority := harness.NewAuthority(t, "ca")
	server := authority.Issue(harness.Leaf{CN: "server", OnlyServer: true})
	text := "ETCD_CERT_FILE=" + server.CertFile + "\nETCD_KEY_FILE=" + server.KeyFile
	want := func(cert, fault string) {
		t.Helper()
		got, err := mustParse(t, text).ClientPair()
		isOtherError := err != nil && !strings.Contains(err.Error(), fault)
		if got.Cert != cert || (err == nil) != (fault == "") || isOtherError {
			t.Errorf("%q, %v; want %q, %q", got.Cert, err, cert, fault)
		}
	}
	want("", "")
	text += "\nETCD_TRUSTED_CA_FILE=" + authority.File()
	want("", "key usage")

	peer := authority.Issue(harness.Leaf{CN: "peer", Hosts: []string{"peer.example"}})
	text += "\nETCD_PEER_CERT_FILE=" + peer.CertFile + "\nETCD_PEER_KEY_FILE=" + peer.KeyFile
	want(peer.CertFile, "")

	client := authority.Issue(harness.Leaf{CN: "client"})
	path := filepath.Join(filepath.Dir(authority.File()), "healthcheck-client")
	if err := errors.Join(os.Rename(client.CertFile, path+".crt"), os.Rename(client.KeyFile, path+".key")); err != nil {
		t.Fatal(err)
	}
	want(path+".crt", "")
	text += "\nETCD_CLIENT_CERT_ALLOWED_HOSTNAME=peer.example"
	want(peer.CertFile, "")
}
