// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
)

// keptPackage is the test binary of a package, and how "go test" would have run it.
type keptPackage struct {
	Dir    string // of the package
	Binary string
	Args   []string
}

const descriptionFile = "package.json"

// keep saves a test binary in a new directory below dir, because "go test" deletes its own copy. The directories are
// numbered in the order of the calls, which the Makefile begins with the slowest packages.
func keep(dir, binary string, args []string) error {
	workDir, err := os.Getwd()
	if err != nil {
		return err
	}
	earlier, err := os.ReadDir(dir)
	if err != nil {
		return err
	}
	own, err := os.MkdirTemp(dir, fmt.Sprintf("%03d-%s-", len(earlier), filepath.Base(workDir)))
	if err != nil {
		return err
	}
	p := keptPackage{Dir: workDir, Binary: filepath.Join(own, filepath.Base(binary)), Args: args}
	description, err := json.Marshal(p)
	if err != nil {
		return err
	}
	program, err := os.ReadFile(binary)
	if err != nil {
		return err
	}
	return errors.Join(os.WriteFile(p.Binary, program, 0o755), os.WriteFile(filepath.Join(own, descriptionFile), description, 0o644))
}

// readKept returns the packages that keep has saved in dir.
func readKept(dir string) ([]keptPackage, error) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	if len(entries) == 0 {
		return nil, fmt.Errorf("%s has no test binaries. Check that the chosen packages have tests", dir)
	}
	packages := make([]keptPackage, len(entries))
	for i, entry := range entries {
		description, err := os.ReadFile(filepath.Join(dir, entry.Name(), descriptionFile))
		if err != nil {
			return nil, err
		}
		if err := json.Unmarshal(description, &packages[i]); err != nil {
			return nil, fmt.Errorf("read the description of %s: %w", entry.Name(), err)
		}
	}
	return packages, nil
}
