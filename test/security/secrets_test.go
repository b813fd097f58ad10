// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package security

import (
	"io"
	"net/http"
	"strings"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"

	"keelson.io/keelson/test/harness"
)

// TestNoSecretWithoutAUser reads all that a member tells without authentication, and its most detailed log.
func TestNoSecretWithoutAUser(t *testing.T) {
	t.Parallel()
	const password, value, session = "hunter2", "swordfish", "c0ffee"
	server := harness.Start(t, harness.Keelson, harness.Options{Args: []string{
		"--discovery-password=" + password, "--enable-pprof", "--log-level=debug", "--bcrypt-cost=4",
		"--warning-unary-request-duration=1ns", "--warning-apply-duration=1ns",
	}})
	client := server.Client(t)
	for key, value := range map[string]string{
		"/app/user.1/" + session + "/expires": value, "/registry/" + session + "/a": value,
		"/blue/stable.example.com/crontabs/shop/a": `{"apiVersion":"stable.example.com/v1"}`,
	} {
		put := clientv3.OpPut(key, value)
		txn := client.Txn(t.Context()).If(clientv3.Compare(clientv3.Value(key), "!=", value))
		if _, err := txn.Then(put).Else(clientv3.OpTxn(nil, []clientv3.Op{put}, nil)).Commit(); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := client.UserAdd(t.Context(), "root", password); err != nil {
		t.Fatal(err)
	}
	told := ""
	for _, path := range []string{"/metrics", "/debug/vars", "/debug/pprof/cmdline"} {
		resp, err := http.Get(server.URL() + path)
		if err != nil {
			t.Fatal(err)
		}
		body, err := io.ReadAll(resp.Body)
		if _ = resp.Body.Close(); err != nil || resp.StatusCode != http.StatusOK {
			t.Fatalf("%s: %s, %v", path, resp.Status, err)
		}
		told += string(body)
	}
	for text, shown := range map[string]bool{password: false, value: false, session: false, `resource="crontabs"`: true, "--enable-pprof": true} {
		if strings.Contains(told, text) != shown {
			t.Errorf("%s is shown: %v", text, !shown)
		}
	}
	if log := server.Log(); strings.Contains(log, password) || strings.Contains(log, value) || !strings.Contains(log, "request stats") {
		t.Errorf("the log:\n%s", log)
	}
}
