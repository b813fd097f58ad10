// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package harness

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"
)

// WithEtc returns a script that runs a program on a machine whose /etc is a directory of the test. It skips the test if
// there are no mount namespaces.
func WithEtc(t testing.TB, etc, program string) string {
	t.Helper()
	unshare := "unshare --mount"
	if os.Geteuid() != 0 {
		unshare += " --map-root-user"
	}
	if out, err := exec.CommandContext(t.Context(), "sh", "-c", unshare+" true").CombinedOutput(); err != nil {
		t.Skipf("a machine with its own /etc needs mount namespaces: %v: %s", err, out)
	}
	quote := func(word string) string { return "'" + strings.ReplaceAll(word, "'", `'\''`) + "'" }
	script := filepath.Join(t.TempDir(), filepath.Base(program))
	text := fmt.Sprintf("#!/bin/sh\nexec %s sh -c 'mount --bind \"$0\" /etc && exec \"$@\"' %s %s \"$@\"\n", unshare, quote(etc), quote(program))
	// A file that this process writes can't be run while a child that another test is starting has it open.
	write := exec.CommandContext(t.Context(), "sh", "-c", `cat > "$0" && chmod +x "$0"`, script)
	write.Stdin = strings.NewReader(text)
	if out, err := write.CombinedOutput(); err != nil {
		t.Fatalf("harness: %v: %s", err, out)
	}
	return script
}

// Flags returns the command line with which the server starts.
func (s *Server) Flags() []string { return s.args() }

// SettingsFile is a kind of file that has the settings of a member.
type SettingsFile string

// The kinds of file that keelsonctl reads.
const (
	Variables     SettingsFile = "variables"
	Configuration SettingsFile = "configuration"
	StaticPod     SettingsFile = "pod"
)

// SettingsFiles lists them.
var SettingsFiles = []SettingsFile{Variables, Configuration, StaticPod}

// Write writes flags of the form --name=value to the usual place below a directory for /etc. The Pod sees the files of
// this machine below /host.
func (kind SettingsFile) Write(t testing.TB, etc string, flags []string) {
	t.Helper()
	values := map[string]string{}
	for _, flag := range flags {
		name, value, hasValue := strings.Cut(strings.TrimPrefix(flag, "--"), "=")
		if !hasValue {
			value = "true"
		}
		values[name] = value
	}
	write := func(name, text string) {
		path := filepath.Join(etc, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			t.Fatal(err)
		}
		WriteFile(t, path, []byte(text))
	}
	var text string
	switch kind {
	case Variables:
		for name, value := range values {
			text += fmt.Sprintf("ETCD_%s=%q\n", strings.ToUpper(strings.ReplaceAll(name, "-", "_")), value)
		}
		write("default/keelson", text)
	case Configuration:
		write("keelson/config.yaml", configuration(values))
		write("default/keelson", "ETCD_CONFIG_FILE="+filepath.Join(etc, "keelson/config.yaml")+"\n")
	case StaticPod:
		for name, value := range values {
			if filepath.IsAbs(value) {
				value = "/host" + value
			}
			text += fmt.Sprintf(", %q", "--"+name+"="+value)
		}
		write("kubernetes/manifests/etcd.yaml", "kind: Pod\nspec:\n  hostNetwork: true\n  volumes: [{name: host, hostPath: {path: /}}]\n"+
			"  containers:\n  - volumeMounts: [{name: host, mountPath: /host}]\n    command: [etcd"+text+"]\n")
	}
}

// configuration returns settings in etcd's file format.
func configuration(values map[string]string) string {
	var text, clients, peers string
	for name, value := range values {
		if d, err := time.ParseDuration(value); err == nil {
			value = fmt.Sprint(int64(d))
		} else if _, err := strconv.Atoi(value); err != nil && value != "true" && value != "false" {
			value = strconv.Quote(value)
		}
		key, ofPeers := strings.CutPrefix(name, "peer-")
		switch line := key + ": " + value + "\n"; {
		case ofPeers:
			peers += "  " + line
		case slices.Contains([]string{"cert-file", "key-file", "trusted-ca-file", "client-cert-auth"}, name):
			clients += "  " + line
		default:
			text += line
		}
	}
	return text + "client-transport-security:\n" + clients + "peer-transport-security:\n" + peers
}
