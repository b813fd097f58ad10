// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package host

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"keelson.io/keelson/datadir"
)

func TestReplaceProgram(t *testing.T) {
	for command, want := range map[string]string{
		`/usr/bin/keelson-0.3`:              `/opt/etcd`,
		`/usr/bin/keelson`:                  `/opt/etcd`,
		`-/usr/bin/keelson  $DAEMON_ARGS`:   `-/opt/etcd $DAEMON_ARGS`,
		`keelson --auto-join --name "a  b"`: `/opt/etcd --name "a  b"`,
		`keelson --snapshot-schedule '0 * * * *' --name=%H --snapshot-dir=/a\ b`: `/opt/etcd --name=%H`,
		`/bin/sh -c "keelson"`:    ``,
		`@/usr/bin/keelson other`: ``,
		``:                        ``,
	} {
		got, err := replaceProgram(command, Program{Kind: datadir.Etcd, Path: "/opt/etcd"})
		if got != want || (err == nil) != (want != "") {
			t.Errorf("%s: got %q and %v, want %q", command, got, err, want)
		}
	}
}

func FuzzCommandWords(f *testing.F) {
	f.Add(`etcd --a "b \" c" 'd e'f g\ h "open`)
	f.Fuzz(func(t *testing.T, command string) {
		strip := strings.NewReplacer(" ", "", "\t", "", "\n", "", "\r", "", "\f", "")
		if got := normalized(command); strip.Replace(got) != strip.Replace(command) {
			t.Errorf("%q has become %q", command, got)
		}
	})
}

func TestReadVersions(t *testing.T) {
	const etcd = "etcd Version: 3.6.5\nGit SHA: x\n"
	const keelson = "keelson Version: 0.3.0\netcd Version: 3.7.5\n"
	for _, test := range []struct {
		kind         datadir.Kind
		output, want string
	}{
		{datadir.Etcd, etcd, ""},
		{datadir.Keelson, keelson, ""},
		{datadir.Etcd, keelson, "image is keelson, but this command needs etcd. Pass an image or binary of etcd"},
		{datadir.Keelson, etcd, "image is etcd, but this command needs keelson. Pass an image or binary of keelson"},
		{datadir.Etcd, "hello", "image does not print an etcd version when it is run with --version. Pass an image or binary of etcd. " +
			"The output was:\nhello"},
	} {
		trial := &Trial{Program: Program{Kind: test.kind, Image: "image"}}
		got := ""
		if err := trial.readVersions(test.output); err != nil {
			got = err.Error()
		}
		if got != test.want {
			t.Errorf("%s, %q: got %q, want %q", test.kind, test.output, got, test.want)
		}
	}
}

func TestReadKubelet(t *testing.T) {
	dir := t.TempDir()
	for name, text := range map[string]string{
		"config.yaml": "kind: KubeletConfiguration\nstaticPodPath: /a/\ncontainerRuntimeEndpoint: unix:///first\n",
		"10-b.conf":   "containerRuntimeEndpoint: unix:///second\n",
	} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	config := "--config=" + dir + "/config.yaml --hostname-override=N1 "
	for args, want := range map[string]kubeletConfig{
		"--hostname-override n1":       {"", defaultEndpoint},
		config:                         {"/a", "unix:///first"},
		config + "--config-dir " + dir: {"/a", "unix:///second"},
		config + "--pod-manifest-path=/b --container-runtime-endpoint=/third": {"/b", "/third"},
	} {
		k, err := readKubelet(strings.Fields(args))
		if err != nil || k.kubeletConfig != want || k.nodeName != "n1" {
			t.Errorf("%s: got %+v and %v, want %+v", args, k, err, want)
		}
	}
}
