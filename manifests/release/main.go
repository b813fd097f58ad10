// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package main

import (
	"flag"
	"fmt"
	"log"
	"path/filepath"
	"time"
)

// architectures are those that a release is built for, by Go's names.
var architectures = []string{"amd64", "arm64"}

// release is what all files of a release have in common.
type release struct {
	root   string    // the checkout
	out    string    // the folder for the files
	commit string    // that is built
	date   time.Time // of the commit, and of all files
	tags   string    // build tags, with commas between
	// downloads is the URL below which the files will be published. It may be empty.
	downloads string

	version     string // of keelson
	etcdVersion string // of the compatible etcd
}

func main() {
	log.SetFlags(0)
	log.SetPrefix("release: ")
	commit := flag.String("commit", "", "the commit that is built")
	date := flag.String("date", "", "the commit's time in RFC 3339")
	tags := flag.String("tags", "", "build tags, with commas between")
	downloads := flag.String("downloads", "", "the URL below which the files will be published, for krew's manifest")
	flag.Parse()
	if err := run(*commit, *date, *tags, *downloads); err != nil {
		log.Fatal(err)
	}
}

// run builds everything into the folder dist of the checkout, which has the man pages and completions already. It is
// started in the folder of this program.
func run(commit, date, tags, downloads string) error {
	root, err := filepath.Abs("../..")
	if err != nil {
		return err
	}
	committed, err := time.Parse(time.RFC3339, date)
	if err != nil {
		return fmt.Errorf("read the commit's time: %w", err)
	}
	r := &release{root: root, out: filepath.Join(root, "dist"), commit: commit, date: committed, tags: tags, downloads: downloads}
	for _, p := range platforms() {
		log.Printf("building the programs for %s", p)
		if err := r.build(p); err != nil {
			return err
		}
	}
	if err := r.readVersions(); err != nil {
		return err
	}
	return r.pack()
}

// pack makes the files that users download out of the programs.
func (r *release) pack() error {
	for _, arch := range architectures {
		log.Printf("packing for %s", arch)
		if err := r.archive(arch); err != nil {
			return fmt.Errorf("make the archive for %s: %w", arch, err)
		}
		if err := r.macOSArchive(arch); err != nil {
			return fmt.Errorf("make the archive for macOS on %s: %w", arch, err)
		}
		if err := r.packages(arch); err != nil {
			return fmt.Errorf("make the packages for %s: %w", arch, err)
		}
	}
	for _, p := range platforms() {
		if err := r.pluginArchive(p); err != nil {
			return fmt.Errorf("make the plugin's archive for %s: %w", p, err)
		}
	}
	log.Print("making the image")
	if err := r.image(); err != nil {
		return fmt.Errorf("make the image: %w", err)
	}
	if err := r.chart(); err != nil {
		return fmt.Errorf("pack the Helm chart: %w", err)
	}
	if err := r.sums(); err != nil {
		return err
	}
	// The manifest stays out of the checksums, which must not depend on where the release is published.
	return r.krewManifest()
}
