// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package settings

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v2"

	"keelson.io/keelson/cmd/internal/options"
	"keelson.io/keelson/cmd/internal/setting"
)

// Member has the settings of a member. Its paths are those that the member sees: Path translates them.
type Member struct {
	*options.Config
	// File is where the settings are.
	File string
	// Variables are the member's environment, as far as the file sets it.
	Variables map[string]string

	pod *pod // nil if the member runs on the machine itself
}

// maxBytes is far above any file of settings. A snapshot that is named by mistake must not fill the memory.
const maxBytes = 1 << 20

// Read reads a file of any of the three kinds.
func Read(file string) (*Member, error) {
	text, err := readFile(file)
	if err != nil {
		return nil, err
	}
	return parse(file, text)
}

func readFile(path string) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }() // it was only read
	text, err := io.ReadAll(io.LimitReader(f, maxBytes+1))
	if len(text) > maxBytes {
		return nil, fmt.Errorf("%s is too large for settings", path)
	}
	return text, err
}

func parse(file string, text []byte) (m *Member, err error) {
	m = &Member{File: file}
	var args []string
	read := m.readConfiguration
	switch {
	case bytes.IndexByte(text, 0) >= 0:
		err = errors.New("name a file of settings, saved as UTF-8: this one has a zero byte")
	case isEnvironment(file, text):
		m.Variables, err = parseEnvironment(text)
		if err == nil {
			err = addUnit(m.Variables)
		}
	case isManifest(text):
		if m.pod, err = parsePod(text); err == nil {
			args, m.Variables = m.pod.args, m.pod.variables
		}
	default:
		args, read = []string{"--config-file", file}, func(string) ([]byte, error) { return text, nil }
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", file, err)
	}
	var environ []string
	for name, value := range m.Variables {
		environ = append(environ, name+"="+value)
	}
	if m.Config, err = options.Inspect(args, environ, read); err != nil {
		return nil, fmt.Errorf("a member would not start with %s:\n%w", file, err)
	}
	return m, nil
}

// firstLine matches the first line of a file that is neither empty nor a comment.
var firstLine = regexp.MustCompile(`(?m)^[\s\x{feff}]*([^\s\x{feff}#;].*)`)

// assignment matches a line with an equals sign before any colon.
var assignment = regexp.MustCompile(`^\w[\w \t]*=`)

// isEnvironment says whether a file has variables. The packages' file has only comments at first.
func isEnvironment(file string, text []byte) bool {
	if line := firstLine.FindSubmatch(text); line != nil {
		return assignment.Match(line[1])
	}
	return !slices.Contains([]string{".yaml", ".yml", ".json"}, strings.ToLower(filepath.Ext(file)))
}

// isManifest says whether a file has an object of Kubernetes. No setting is named kind.
func isManifest(text []byte) bool {
	var object struct{ Kind string }
	return yaml.Unmarshal(text, &object) == nil && object.Kind != ""
}

// readConfiguration reads the configuration file that the member's flags or variables name.
func (m *Member) readConfiguration(path string) ([]byte, error) {
	path, err := m.Path(path)
	if err != nil {
		return nil, fmt.Errorf("--config-file: %w", err)
	}
	return readFile(path)
}

// Path returns where this machine has a file of the member. The empty path stays empty.
func (m *Member) Path(path string) (string, error) {
	switch {
	case path == "":
		return "", nil
	case m.pod != nil:
		return m.pod.hostPath(path)
	case !filepath.IsAbs(path):
		return "", errRelative(path)
	}
	return path, nil
}

func errRelative(path string) error {
	return fmt.Errorf("%s is relative to the member's working directory, which is not known", setting.Hide(path))
}
