// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package host

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
)

func configWith(t *testing.T, local string) *KubeadmConfig {
	t.Helper()
	text := "{future: {number: 8589934592}, etcd: {local: {" + local + "}}}"
	c := &KubeadmConfig{object: &unstructured.Unstructured{Object: map[string]any{"data": map[string]any{dataKey: text}}}}
	if err := c.decode(); err != nil {
		t.Fatal(err)
	}
	return c
}

func TestTakeoverAndRollback(t *testing.T) {
	for before, after := range map[string]string{
		"imageRepository: r/keelson":                                              "",
		"dataDir: /data":                                                          "dataDir: /data",
		"imageRepository: mirror, imageTag: 3.6.1-0":                              "imageRepository: mirror, imageTag: 3.6.1-0",
		"imageRepository: r, imageTag: 3.7.5-keelson.0.3.0":                       "",
		"extraArgs: {snapshot-count: '5', snapshot-dir: /b}":                      "extraArgs: {snapshot-count: '5'}",
		"extraArgs: [{name: auto-join, value: 'true'}, {name: future, value: a}]": "extraArgs: [{name: future, value: a}]",
	} {
		c := configWith(t, before)
		for _, image := range []Image{{"own", "4.0.0"}, {"own", "4.0.1"}} {
			c.SetImage(image)
			if c.Image() != image || !c.NamesKeelson() {
				t.Errorf("%s: the image is %s, want keelson's %s", before, c.Image(), image)
			}
		}
		c.ResetImage()
		c.RemoveOwnFlags()
		want := configWith(t, after)
		if err := errors.Join(c.encode(), want.encode()); err != nil {
			t.Fatal(err)
		}
		got := fmt.Sprint(c.object.Object["data"])
		if got != fmt.Sprint(want.object.Object["data"]) || !strings.Contains(got, "8589934592") || len(c.object.GetAnnotations()) > 0 {
			t.Errorf("%s: the rollback leaves %v", before, c.object)
		}
	}
}

func TestParseImage(t *testing.T) {
	for name, want := range map[string]Image{
		"host:5000/a/etcd:3.7.5-keelson.0.4.0": {"host:5000/a", "3.7.5-keelson.0.4.0"},
		"etcd:v3.7.5@sha256:ab":                {"docker.io/library", "v3.7.5"},
		"host/etcd:latest":                     {},
		"host/etcd@sha256:ab":                  {},
		"host/keelson:0.4.0":                   {},
	} {
		if got, err := ParseImage(name); got != want || (err != nil) != (want == Image{}) {
			t.Errorf("%s: got %#v, %v", name, got, err)
		}
	}
}
