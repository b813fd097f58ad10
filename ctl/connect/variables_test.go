// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package connect

import (
	"slices"
	"strings"
	"testing"

	"github.com/spf13/pflag"

	"keelson.io/keelson/test/harness"
)

func TestVariablesAsFilesHaveThem(t *testing.T) {
	ca := harness.NewAuthority(t, "ca")
	other := harness.NewAuthority(t, "other")
	pair := ca.Issue(harness.Leaf{CN: "client"})
	both := ca.Pool()
	both.AppendCertsFromPEM(other.PEM())
	harness.WriteFile(t, ca.File(), slices.Concat([]byte("\ufeff"), ca.PEM(), []byte("\ufeff"), other.PEM()))
	for name, value := range map[string]string{
		"ENDPOINTS": "\"a:1, https://b:2,\"\r", "DIAL_TIMEOUT": "4s\r", "USER": "root: 'p' \r",
		"CACERT": ca.File() + "\r", "CERT": "'" + pair.CertFile + "'", "KEY": " " + pair.KeyFile,
	} {
		t.Setenv("ETCDCTL_"+name, value)
	}
	var c Connection
	c.AddFlags(pflag.NewFlagSet("", pflag.ContinueOnError))
	if err := c.ReadEnvironment(); err != nil || !slices.Equal(c.Endpoints, []string{"a:1", "https://b:2"}) || c.user != "root: 'p' " {
		t.Fatalf("%q as %q: %v", c.Endpoints, c.user, err)
	}
	if config, err := c.ClientTLS(); err != nil || !config.RootCAs.Equal(both) {
		t.Errorf("the bundle is not read whole: %v", err)
	}
	harness.WriteFile(t, ca.File(), slices.Concat(ca.PEM()[:100], []byte("\n"), other.PEM()))
	if _, err := c.ClientTLS(); err == nil || !strings.Contains(err.Error(), "--cacert") {
		t.Errorf("a cut bundle: %v", err)
	}
}
