// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package ctl

import (
	"net"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"keelson.io/keelson/ctl/history"
	"keelson.io/keelson/ctl/versions"
	"keelson.io/keelson/test/harness"
)

func TestVersionFlag(t *testing.T) {
	_, want, _ := run(t, "version")
	if code, out, errs := run(t, "--version"); code != 0 || out != want {
		t.Errorf("exit code %d\n%s%s", code, out, errs)
	}
}

// runProgram returns what keelsonctl prints as a process of its own, which the command sql needs.
func runProgram(t *testing.T, args ...string) string {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), harness.Build(t, harness.Keelsonctl), args...)
	cmd.Env = harness.CleanEnviron()
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Errorf("%q: %v\n%s", args, err, out)
	}
	return string(out)
}

// memberWithRole returns the endpoint of a member that has one Role.
func memberWithRole(t *testing.T) string {
	t.Helper()
	client := harness.Start(t, harness.Keelson, harness.Options{}).Client(t)
	role := `{"apiVersion":"rbac.authorization.k8s.io/v1","kind":"Role","metadata":{"name":"a","namespace":"default"}}`
	if _, err := client.Put(t.Context(), "/registry/roles/default/a", role); err != nil {
		t.Fatal(err)
	}
	return client.Endpoints()[0]
}

// TestKeysSendNoEscapeSequences covers the commands that show keys and managers without decoding objects.
func TestKeysSendNoEscapeSequences(t *testing.T) {
	const commands = "\x1b[2J\u009b2J\x7f\r"
	client := harness.Start(t, harness.Keelson, harness.Options{}).Client(t)
	location := t.TempDir()
	endpoint := "--endpoints=" + client.Endpoints()[0]
	runProgram(t, "snapshot", "save", location, endpoint)
	first, _ := filepath.Glob(location + "/*.json")
	if len(first) != 1 {
		t.Fatalf("the manifests are %q", first)
	}
	for _, key := range []string{"ex.com/things" + commands + "/shop/t", "pods/shop" + commands + "/p"} {
		value := `{"apiVersion":"v1","kind":"Pod","metadata":{"managedFields":[{"manager":"m\u001b[2J\u009b"}]}}`
		if _, err := client.Put(t.Context(), "/registry/"+key, value); err != nil {
			t.Fatal(err)
		}
	}
	runProgram(t, "snapshot", "save", location, endpoint)
	for _, args := range [][]string{
		{"snapshot", "status", location + "/latest"}, {"snapshot", "diff", strings.TrimSuffix(first[0], ".json"), location + "/latest"},
		{"snapshot", "restore", location + "/latest", "--dry-run", "--data-dir", t.TempDir()},
		{"top", "--by=resource,namespace", "--interval=100ms", endpoint}, {"sql", "SELECT resource, namespace, manager(value) FROM objects", endpoint},
	} {
		for _, format := range []string{"table", "json", "yaml"} {
			cmd := exec.CommandContext(t.Context(), harness.Build(t, harness.Keelsonctl), append(args, "-o", format)...)
			cmd.Env = harness.CleanEnviron()
			out, err := cmd.CombinedOutput() // diff exits with 1
			if text := string(out); !strings.Contains(text, "2J") || strings.Contains(text, "error:") || strings.ContainsAny(text, "\x1b\u009b\x7f\r") {
				t.Errorf("%q as %s: %v\n%q", args, format, err, out)
			}
		}
	}
}

func TestFirstEndpointIsDown(t *testing.T) {
	up := memberWithRole(t)
	silent, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = silent.Close() }()
	for _, down := range []string{"unix://" + t.TempDir() + "/gone", silent.Addr().String()} {
		list := down + ", " + up + ","
		for _, args := range [][]string{
			{"get", "roles", "--endpoints", list},
			{"sql", "SELECT 1", "--endpoints", list},
			{"snapshot", "save", t.TempDir(), "--endpoints", list},
		} {
			runProgram(t, append(args, "--dial-timeout=300ms")...)
		}
	}
}

// TestPrintedTimesAreAccepted pastes each time that a command prints into a flag.
func TestPrintedTimesAreAccepted(t *testing.T) {
	start := time.Now()
	endpoint := "--endpoints=" + memberWithRole(t)
	location := t.TempDir()
	// A cell has single blanks only, and a time begins with a date or a time of day.
	times := regexp.MustCompile(`~?(\w{3} \d\d |\d{4}-\d\d-\d\d[T ])?\d\d:\d\d[^\s"]*(,? [^\s"]+)*|\d{8}T\d{6}Z[^\s"]*`)
	for _, args := range [][]string{
		{"history", "role/a", endpoint}, {"history", "role/a", "-o=json", endpoint}, {"changes", "-o=yaml", endpoint},
		{"sql", "SELECT time FROM changes", endpoint}, {"snapshot", "save", location, endpoint},
		{"snapshot", "ls", location}, {"snapshot", "ls", location, "-o=json"}, {"snapshot", "status", location + "/latest"},
		{"snapshot", "restore", location + "/latest", "--dry-run", "--data-dir", t.TempDir()},
	} {
		out := runProgram(t, args...)
		found := times.FindAllString(out, -1)
		if len(found) == 0 {
			t.Errorf("%v prints no time:\n%s", args, out)
		}
		for _, text := range found {
			if m, err := versions.ParseMoment("at", text, versions.Newest); err != nil || m.Time.Before(start.Add(-time.Minute)) {
				t.Errorf("%v prints %q, which is %v, %v", args, text, m.Time, err)
			}
		}
	}
	for _, days := range []int{1, 300} {
		edit := history.Edit{Time: start.AddDate(0, 0, -days).Truncate(time.Minute), Approximate: true}
		m, err := versions.ParseMoment("at", edit.Clock(), versions.Newest)
		ambiguous := err != nil && strings.Contains(err.Error(), "daylight saving time")
		if !m.Time.Equal(edit.Time) && !ambiguous {
			t.Errorf("%s is %v, %v", edit.Clock(), m.Time, err)
		}
	}
}
