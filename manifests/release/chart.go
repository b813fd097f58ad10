// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package main

import (
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"
)

// chart packs the Helm chart as "helm package" does, with the version and the image of this release. A link in the
// chart becomes the file that it points to.
func (r *release) chart() error {
	const description = "keelson/Chart.yaml"
	charts := filepath.Join(r.root, "manifests", "helm")
	text, err := os.ReadFile(filepath.Join(charts, description))
	if err != nil {
		return err
	}
	for field, value := range map[string]string{"version": r.version, "appVersion": r.tag()} {
		line := regexp.MustCompile(`(?m)^` + field + `: .*$`)
		if !line.Match(text) {
			return fmt.Errorf("%s has no line for %s", description, field)
		}
		text = line.ReplaceAllLiteral(text, []byte(field+": "+value))
	}
	files, err := filesBelow(charts, "keelson")
	if err != nil {
		return err
	}
	entries := append([]entry{
		{name: description, mode: 0o644, text: string(text)},
		{name: "keelson/LICENSE", mode: 0o644, from: filepath.Join(r.root, "LICENSE")},
	}, slices.DeleteFunc(files, func(e entry) bool { return e.name == description })...)
	return r.writeFile("keelson-"+r.version+".tgz", func(out io.Writer) error {
		compressed := gzip.NewWriter(out)
		return errors.Join(writeTar(compressed, r.date, entries), compressed.Close())
	})
}
