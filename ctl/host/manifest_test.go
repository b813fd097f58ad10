// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package host

import (
	"encoding/json"
	"os"
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/yaml"

	"keelson.io/keelson/datadir"
)

var backToEtcd = Program{Kind: datadir.Etcd, Image: "registry.k8s.io/etcd:3.6.8-0"}

func kubeadmManifest(t testing.TB) string {
	t.Helper()
	text, err := os.ReadFile("../../manifests/kubeadm/pods/cp1.yaml")
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

func TestEditChangesOnlyItsLines(t *testing.T) {
	before := strings.Replace(kubeadmManifest(t), "    - etcd\n", "    - etcd # mine\n    - --overrule-successor\n    - ab\n", 1)
	edited, err := editManifest(before, "etcd", backToEtcd)
	if err != nil {
		t.Fatal(err)
	}
	var want strings.Builder
	for line := range strings.Lines(before) {
		switch word := strings.TrimSpace(line); {
		case strings.HasPrefix(word, "image: "):
			want.WriteString("    image: " + backToEtcd.Image + "\n")
		case word == "- --overrule-successor", word == "- ab", strings.HasPrefix(word, "- --history-retention="):
		default:
			want.WriteString(line)
		}
	}
	if edited.text != want.String() {
		t.Errorf("got\n%s\nwant\n%s", edited.text, &want)
	}
	if !slices.Equal(edited.removed, []string{"--overrule-successor", "--history-retention"}) {
		t.Errorf("the removed flags are %q", edited.removed)
	}
	again, err := editManifest(edited.text, "etcd", backToEtcd)
	if err != nil || again.text != edited.text {
		t.Errorf("a second edit changes the manifest: %v", err)
	}
}

func TestEditManifestsAsPeopleSaveThem(t *testing.T) {
	plain := kubeadmManifest(t)
	asJSON, err := yaml.YAMLToJSON([]byte(plain))
	if err != nil {
		t.Fatal(err)
	}
	for name, text := range map[string]string{
		"CRLF":     strings.ReplaceAll(plain, "\n", "\r\n"),
		"BOM":      "\ufeff" + plain,
		"document": "---\n" + plain + "---\n",
		"JSON":     string(asJSON),
		"args":     strings.Replace(plain, "    - etcd\n", "    - etcd\n    args:\n", 1),
		"sidecar":  strings.Replace(plain, "  containers:\n", "  containers:\n  - {name: other, image: other}\n", 1),
	} {
		edited, err := editManifest(text, "etcd", backToEtcd)
		if err != nil {
			t.Errorf("%s: %v", name, err)
			continue
		}
		if strings.Contains(edited.text, "history-retention") || strings.Count(edited.text, backToEtcd.Image) != 1 {
			t.Errorf("%s:\n%s", name, edited.text)
		}
		if name == "JSON" && !json.Valid([]byte(edited.text)) { // the kubelet reads it as JSON
			t.Errorf("the JSON has become\n%s", edited.text)
		}
	}
}

func TestEditRefuses(t *testing.T) {
	for containers, want := range map[string]string{
		`[{name: etcd, image: a, command: [sh, -c, etcd]}]`:                         "no shell",
		`[{name: etcd, image: a}]`:                                                  "does not run etcd directly",
		`[{name: etcd, image: &i a, command: [etcd]}, {name: other, image: *i}]`:    "anchors",
		`[{name: other, image: &i a}, {name: etcd, image: *i, command: [etcd]}]`:    "anchors",
		`[{name: etcd, command: [etcd]}]`:                                           "anchors",
		`[{name: other, image: a, command: [etcd, --auto-join, --name=something]}]`: "no container",
	} {
		_, err := editManifest("{kind: Pod, spec: {containers: "+containers+"}}", "etcd", backToEtcd)
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", containers, err, want)
		}
	}
}

func FuzzEditManifest(f *testing.F) {
	f.Add(kubeadmManifest(f), "a:1")
	f.Add(`{spec: {containers: [&c {name: etcd, image: "", command: [etcd, --auto-join]}, *c]}}`, "1\n- x: #")
	f.Fuzz(func(t *testing.T, text, image string) {
		edited, err := editManifest(text, "etcd", Program{Kind: datadir.Etcd, Image: image})
		if err != nil {
			return
		}
		var pod corev1.Pod
		hasImage := func(c corev1.Container) bool { return c.Name == "etcd" && c.Image == image }
		if err := yaml.Unmarshal([]byte(edited.text), &pod); err != nil || !slices.ContainsFunc(pod.Spec.Containers, hasImage) {
			t.Errorf("%v:\n%s", err, edited.text)
		}
	})
}
