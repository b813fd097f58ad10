// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package settings

import (
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
)

// nameless are settings with a data directory, and with a name that they don't decide.
var nameless = map[string]string{
	"ETCD_DATA_DIR=/data":                                    "ETCD_NAME is not set",
	"ETCD_DATA_DIR=/data\nETCD_NAME=a # b":                   "contains a comment",
	"ETCD_DATA_DIR=/data\nexport ETCD_NAME=" + secret:        `line 2: systemd skips lines that begin with "export"`,
	"\ufeffETCD_NAME=" + secret + "\nETCD_DATA_DIR=/data":    "line 1: systemd skips a variable that follows a byte order mark",
	"# a \\\nETCD_NAME=" + secret + "\nETCD_DATA_DIR=/data":  "line 2: systemd before version 254",
	"#A=a,\\\nb,\\\nETCD_NAME=a\nETCD_DATA_DIR=/data":        "line 3: systemd before version 254",
	"ETCD_DATA_DIR=/data\r\nETCD_NAME=a\\\r\nb\r\n":          "line 2: systemd does not continue a line",
	"ETCD_DATA_DIR=/data\r\nETCD_NAME=\"a\\\r\nb\"\r\n":      "line 2: systemd does not continue a line",
	"data-dir: /data\nname: [a]":                             "not a string",
	"[Service]\nExecStart=etcd --data-dir=/data --name=a-%m": atStart,

	podWith("command: [etcd, --data-dir=/data]\n    env: [{name: ETCD_NAME, valueFrom: {}}]"):       atStart,
	podWith("command: [etcd, --data-dir=/data, --name, $(A)]\n    env: [{name: A, valueFrom: {}}]"): atStart,
	podWithScript("etcd --data-dir=/data --name=`hostname`"):                                        atStart,
	podWithScript("etcd --data-dir=/data --name=$HOSTNAME"):                                         atStart,
	podWithScript("etcd --data-dir=/data --name=${NODE%1}"):                                         atStart,
	podWithScript("A=; : ${A:=a}; etcd --data-dir=/data --name=$A"):                                 atStart,
	podWithScript("A=a; [ -e /b ] && A=b; etcd --data-dir=/data --name=$A"):                         atStart,
	podWithScript("if [ -e /b ]; then export ETCD_NAME=b; fi; etcd --data-dir=/data"):               atStart,
}

// TestKnown checks that one setting that is not known leaves the others to the commands.
func TestKnown(t *testing.T) {
	for text, want := range nameless {
		m := mustParse(t, text)
		if err := m.Known("name"); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), secret) {
			t.Errorf("%q: %v, want %q", text, err, want)
		}
		if _, err := m.Path(m.DataDir); err != nil {
			t.Errorf("%q: %v", text, err)
		}
		if warned := strings.Contains(strings.Join(m.Warnings, ""), want); warned != strings.HasPrefix(want, "line") {
			t.Errorf("%q: the warnings are %q", text, m.Warnings)
		}
	}
}

func TestValidate(t *testing.T) {
	for text, want := range map[string]string{
		"ETCD_MAX_WALS=many":                               "Pass the member's systemd unit",
		"name: a\nof-another-etcd: 1":                      "unknown setting",
		podWith("command: [etcd, --enable-v2, --name, a]"): "would not start",
		podWithScript("etcd --name=$HOSTNAME"):             "the settings can't be checked",
	} {
		if err := mustParse(t, text).Validate(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v, want %q", text, err, want)
		}
	}
}

func TestEndpointIsNotGuessed(t *testing.T) {
	inPod := func(urls string) string {
		return podWith("command: [etcd, '--listen-client-urls=" + urls + "']\n    env: [{name: IP, valueFrom: {}}]\n  hostNetwork: true")
	}
	for text, want := range map[string]string{
		"ETCD_LISTEN_CLIENT_URLS=nowhere":          "",
		"ETCD_CERT_FILE=/crt":                      "",
		"ETCD_ADVERTISE_CLIENT_URLS=https://n1:7":  "https://n1:7",
		"listen-client-urls: https://10.0.0.1:7":   "https://10.0.0.1:7",
		inPod("http://$(IP):7"):                    "",
		inPod("http://$(IP):7,http://127.0.0.1:7"): "http://127.0.0.1:7",
	} {
		if got, err := mustParse(t, text).FindEndpoint(); got != want || (err != nil) != (want == "") {
			t.Errorf("%q: %q, %v; want %q", text, got, err, want)
		}
	}
}

// TestNamedFiles names files that must not be read to their end.
func TestNamedFiles(t *testing.T) {
	pipe := filepath.Join(t.TempDir(), "pipe")
	large := write(t, filepath.Join(t.TempDir(), "large"), strings.Repeat("#", maxBytes+1))
	if err := syscall.Mkfifo(pipe, 0o600); err != nil {
		t.Fatal(err)
	}
	for _, file := range []string{pipe, large, "/dev/zero", os.TempDir()} {
		if _, err := Read(file); err == nil {
			t.Errorf("%s is read", file)
		}
		for _, text := range []string{"ETCD_CONFIG_FILE=" + file, "[Service]\nExecStart=etcd\nEnvironmentFile=-" + file} {
			if _, err := machine("/").parse("file", []byte(text)); err == nil || !strings.Contains(err.Error(), file) {
				t.Errorf("%q: %v", text, err)
			}
		}
		m := mustParse(t, "ETCD_LISTEN_CLIENT_URLS=https://127.0.0.1:7\nETCD_CERT_FILE="+file+"\nETCD_TRUSTED_CA_FILE="+file)
		if _, err := m.ClientPair(); err == nil || m.Endpoint() != "https://127.0.0.1:7" {
			t.Errorf("%s as a certificate: %v, at %s", file, err, m.Endpoint())
		}
	}
}

func TestExpansionsHaveALimit(t *testing.T) {
	long := strings.Repeat("x", 20000)
	for name, text := range map[string]string{
		"doubled":     podWith("command: [etcd]\n    env: [{name: A, value: a}" + strings.Repeat(", {name: A, value: $(A)$(A)}", 64) + "]"),
		"repeated":    podWith("command: [etcd, --name=" + strings.Repeat("$(A)", 50000) + "]\n    env: [{name: A, value: " + long + "}]"),
		"in a script": podWithScript("A=a;" + strings.Repeat("A=$A$A;", 64) + "etcd"),
		"in a unit":   "[Service]\nEnvironment=A=" + long + "\nExecStart=etcd --name=" + strings.Repeat("${A}", 50000),
		"in a Pod":    podWith("command: [etcd, &a " + long + strings.Repeat(", *a", 1000) + "]"),
		"in YAML":     "log-outputs: [&a " + long + strings.Repeat(", *a", 1000) + "]",
	} {
		if _, err := parse(text); err == nil || !strings.Contains(err.Error(), "too large") {
			t.Errorf("%s: %.200v", name, err)
		}
	}
}
