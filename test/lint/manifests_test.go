// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package lint

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"go.etcd.io/etcd/api/v3/version"
	"sigs.k8s.io/yaml"

	"keelson.io/keelson/internal/buildinfo"
)

// The image and its tag in files for users. A tag of a later version is an example.
var (
	image = regexp.MustCompile(`registry\.example\.com/[a-z./-]+`)
	tag   = regexp.MustCompile(`\d+\.\d+\.\d+-keelson\.[0-9.]*[0-9]`)
)

// TestManifests checks that the manifests can be read, and that they name the image of this version.
func TestManifests(t *testing.T) {
	root, err := Root()
	if err != nil {
		t.Fatal(err)
	}
	files, err := Files(root)
	if err != nil {
		t.Fatal(err)
	}
	current, tags := version.Version+"-keelson."+buildinfo.Version, 0
	for _, file := range files {
		if !strings.HasPrefix(file, "manifests/") || strings.HasSuffix(file, ".go") {
			continue
		}
		text, err := os.ReadFile(filepath.Join(root, file))
		if err != nil {
			t.Fatal(err)
		}
		// The chart's templates become YAML only through Helm, in test/chart.
		template := strings.HasPrefix(file, "manifests/helm/keelson/templates/")
		if !template && (strings.HasSuffix(file, ".yaml") || strings.HasSuffix(file, ".json")) {
			for _, document := range strings.Split(string(text), "\n---\n") {
				if err := yaml.UnmarshalStrict([]byte(document), new(any)); err != nil {
					t.Errorf("%s: %v", file, err)
				}
			}
		}
		for _, found := range tag.FindAllString(string(text), -1) {
			tags++
			if found != current {
				t.Errorf("%s has the tag %s: make it %s, that of this version", file, found, current)
			}
		}
		for _, found := range image.FindAllString(string(text), -1) {
			if found != "registry.example.com/keelson" && found != "registry.example.com/keelson/etcd" {
				t.Errorf("%s has the image %s: the others have registry.example.com/keelson/etcd", file, found)
			}
		}
	}
	if tags == 0 {
		t.Error("no manifest has a tag")
	}
}
