// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package snapshots

import (
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"

	"github.com/jonboulle/clockwork"

	"keelson.io/keelson/test/harness"
)

// gated is an S3 server with a proxy before it. The test itself reads the bucket directly.
type gated struct {
	*shipping
	s3          *storage
	credentials string
	gate        string // the URL of the proxy
}

// startGated returns a cluster without members. rule gets each request to the proxy, and may pass it to the server.
func startGated(t *testing.T, rule func(w http.ResponseWriter, r *http.Request, server http.Handler)) *gated {
	t.Helper()
	g := &gated{s3: startStorage(t), credentials: filepath.Join(t.TempDir(), "credentials")}
	g.s3.credentials(g.credentials, secret)
	place, err := g.s3.location(g.credentials).Open(t.Context(), clockwork.NewRealClock())
	must(t, err)
	g.shipping = &shipping{fixture: &fixture{T: t, place: place}}
	server := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: harness.Address(g.s3.port)})
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { rule(w, r, server) }))
	t.Cleanup(proxy.Close)
	g.gate = proxy.URL
	return g
}

// direct returns the URL of the server behind the proxy.
func (g *gated) direct() string { return "http://" + harness.Address(g.s3.port) }

// flags make a member store its snapshots and its WAL archive at a URL.
func (g *gated) flags(endpoint string) []string {
	return []string{
		"--snapshot-schedule=@every 24h", "--snapshot-log-interval=100ms", "--snapshot-s3-endpoint=" + endpoint,
		"--snapshot-s3-bucket=" + bucket, "--snapshot-s3-folder=" + folder, "--snapshot-s3-credentials-file=" + g.credentials,
	}
}

// bootstrap starts the members with flags.
func (g *gated) bootstrap(members int, endpoint string, args ...string) {
	g.Helper()
	g.members = harness.StartMembers(g.T, harness.Keelson, members, harness.Options{Args: append(g.flags(endpoint), args...)}, nil)
}

// gatedPlace is the backup location as an argument of keelsonctl.
const gatedPlace = "s3://" + bucket + "/" + folder

// ctl returns a command of keelsonctl that goes through the proxy with the keys of a file.
func (g *gated) ctl(credentials string, args ...string) *exec.Cmd {
	args = slices.Concat(args, []string{"--s3-endpoint=" + g.gate, "--s3-credentials-file=" + credentials})
	cmd := exec.CommandContext(g.Context(), harness.Build(g.T, harness.Keelsonctl), args...)
	cmd.Env = harness.CleanEnviron()
	return cmd
}

// deny answers with an error that the client does not repeat.
func deny(w http.ResponseWriter, code string) {
	http.Error(w, "<Error><Code>"+code+"</Code></Error>", http.StatusForbidden)
}
