// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package settings

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"syscall"
	"time"

	"go.yaml.in/yaml/v2"
)

// maxBytes is far above any file of settings. A snapshot that is named by mistake must not fill the memory.
const maxBytes = 1 << 20

// pipeTimeout is how long the writer of a pipe may take.
const pipeTimeout = 10 * time.Second

// open does not wait for the writer of a pipe.
func open(path string) (*os.File, error) { return os.OpenFile(path, os.O_RDONLY|syscall.O_NONBLOCK, 0) }

// readFile reads a file that the user has named. It may be a pipe.
func readFile(path string) ([]byte, error) {
	f, err := open(path)
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }() // it was only read
	isPipe := f.SetReadDeadline(time.Now().Add(pipeTimeout)) == nil
	text, err := io.ReadAll(io.LimitReader(f, maxBytes+1))
	switch {
	case err != nil:
		return nil, err
	case len(text) > maxBytes:
		return nil, errTooLarge(path)
	case isPipe && len(text) == 0:
		return nil, fmt.Errorf("nothing was written to the pipe %s. Pass a regular file instead", path)
	}
	return text, nil
}

func errTooLarge(path string) error {
	return fmt.Errorf("the file %s is too large (the limit is 1 MiB)", path)
}

// readRegular reads a file that the settings name.
func readRegular(path string) ([]byte, error) {
	if err := CheckFile(path); err != nil {
		return nil, err
	}
	return readFile(path)
}

// CheckFile returns an error if a file that the settings name must not be read. A device may have no end, and what is
// taken from a pipe does not reach the member. That a file is missing, its reader says.
func CheckFile(path string) error {
	info, err := os.Stat(path)
	exists := err == nil
	switch {
	case exists && !info.Mode().IsRegular():
		return fmt.Errorf("%s is not a regular file", path)
	case exists && info.Size() > maxBytes:
		return errTooLarge(path)
	}
	return nil
}

// budget counts the bytes that are added to the settings by variables and further files. Each variable can double the
// one before it.
type budget struct{ spent int }

// spend returns a text, or nothing once the budget is used up.
func (b *budget) spend(text string) string {
	if b.spent += len(text); b.check() != nil {
		return ""
	}
	return text
}

func (b *budget) check() error {
	if b.spent > maxBytes {
		return errors.New("the settings are too large once their variables and included files are expanded. " +
			"Reduce them to at most 1 MiB")
	}
	return nil
}

// checkAliases returns an error if the aliases of a YAML file repeat too much. Other faults are left to its reader.
func checkAliases(text []byte) error {
	var b budget
	decoder := yaml.NewDecoder(bytes.NewReader(text))
	for b.check() == nil {
		var document any
		if decoder.Decode(&document) != nil {
			break
		}
		b.spendYAML(document)
	}
	return b.check()
}

func (b *budget) spendYAML(value any) {
	switch value := value.(type) {
	case string:
		b.spend(value)
	case []any:
		for _, item := range value {
			b.spendYAML(item)
		}
	case map[any]any:
		for key, item := range value {
			b.spendYAML(key)
			b.spendYAML(item)
		}
	}
}
