// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package settings

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v2"

	"keelson.io/keelson/server/options"
)

// Member has the settings of a member. Its paths are those that the member sees: Path translates them. A setting has
// the member's value only if Known says so.
type Member struct {
	*options.Config
	// File is where the settings are.
	File string
	// Variables are the member's environment, as far as the settings decide it.
	Variables map[string]string
	// Warnings name the lines of environment files that systemd does not read as they seem to be meant.
	Warnings []string

	process *process
	found   *options.Inspection
	pod     *pod  // nil if the member runs on the machine itself
	unit    *Unit // nil if none is known
	// partial says that File is an environment file, and that whatever starts the member may add to it.
	partial bool
}

// IsPod says whether File is the manifest of a static Pod.
func (m *Member) IsPod() bool { return m.pod != nil }

// Container returns the name of the member's container. It is empty if File is no Pod.
func (m *Member) Container() string {
	if m.pod == nil {
		return ""
	}
	return m.pod.container
}

// Image returns that of the member's container. File must be a Pod.
func (m *Member) Image() string { return m.pod.image }

// Annotation returns one of the Pod's. File must be a Pod.
func (m *Member) Annotation(key string) string { return m.pod.annotations[key] }

// Unit returns the unit that starts the member, or nil if none is known. File is that unit's, or one that it reads.
func (m *Member) Unit() *Unit { return m.unit }

// Read reads a unit, an environment file, a configuration file or a Pod. It does not ask whether keelson would start
// with the settings: Validate does.
func Read(file string) (*Member, error) { return machine("/").read(file) }

// machine is the directory below which systemd's files are.
type machine string

func (root machine) read(file string) (*Member, error) {
	text, err := readFile(file)
	if err != nil {
		return nil, err
	}
	m, err := root.parse(file, text)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", file, err)
	}
	m.File = file
	return m, nil
}

func (root machine) parse(file string, text []byte) (*Member, error) {
	switch {
	case isOwnContainer(file):
		return fromContainer(file, text)
	case bytes.IndexByte(text, 0) >= 0:
		return nil, errors.New("the file contains a zero byte, so it is not a text file in UTF-8. " +
			"Pass a settings file that is saved as UTF-8")
	case isUnit(file, text):
		return root.fromUnitFile(file, text)
	case bytes.HasPrefix(text, []byte("#!")) && !isEnvironment(file, text):
		return nil, errors.New("keelsonctl cannot read settings from a script. " + otherSource)
	case isManifest(text):
		return fromPod(text)
	}
	if m, err := root.fromUnitThatReads(file); m != nil || err != nil {
		return m, err
	}
	if isEnvironment(file, text) {
		return fromEnvironment(file, text)
	}
	return fromConfiguration(file, text)
}

// firstLine matches the first line of a file that is neither empty nor a comment.
var firstLine = regexp.MustCompile(`(?m)^[\s\x{feff}]*([^\s\x{feff}#;].*)`)

// firstSetting matches the first line that is no comment, and has an equals sign or a colon.
var firstSetting = regexp.MustCompile(`(?m)^[\s\x{feff}]*([^\s\x{feff}#;].*[=:])`)

// assignment matches a line with an equals sign before any colon.
var assignment = regexp.MustCompile(`^\w[\w \t]*=`)

var unitSection = regexp.MustCompile(`^\[(Unit|Service|Install)\]`)

func isUnit(file string, text []byte) bool {
	line := firstLine.FindSubmatch(text)
	hasSection := line != nil && unitSection.Match(line[1])
	return hasSection || filepath.Ext(file) == serviceSuffix
}

// isEnvironment says whether a file has variables. The packages' file has only comments at first.
func isEnvironment(file string, text []byte) bool {
	if line := firstSetting.FindSubmatch(text); line != nil {
		return assignment.Match(line[1])
	}
	return !firstLine.Match(text) && !slices.Contains([]string{".yaml", ".yml", ".json"}, strings.ToLower(filepath.Ext(file)))
}

// isManifest says whether a file has an object of Kubernetes. No setting is named kind.
func isManifest(text []byte) bool {
	var object struct{ Kind string }
	return yaml.Unmarshal(text, &object) == nil && object.Kind != ""
}

func fromEnvironment(file string, text []byte) (*Member, error) {
	m := &Member{process: newProcess(), partial: true}
	if err := m.process.addEnvironment(file, text); err != nil {
		return nil, err
	}
	return m, m.inspect(m.readConfiguration)
}

func fromConfiguration(file string, text []byte) (*Member, error) {
	m := &Member{process: newProcess()}
	m.process.args = []string{"--config-file", file}
	if err := m.inspect(func(string) ([]byte, error) { return text, checkAliases(text) }); err != nil {
		return nil, err
	}
	if len(m.found.Texts) == 0 && m.found.Fault != nil {
		return nil, fmt.Errorf("the file contains no keelson or etcd settings: %w. Pass the member's settings file", m.found.Fault)
	}
	return m, nil
}

// inspect gives the process's arguments and variables their meaning.
func (m *Member) inspect(read func(path string) ([]byte, error)) (err error) {
	var environ []string
	for name, value := range m.process.variables {
		environ = append(environ, name+"="+value)
	}
	m.Warnings = m.process.warnings
	if m.found, err = options.Inspect(m.process.args, environ, read); err != nil {
		return fmt.Errorf("the member's settings are invalid: %w. Correct them, or pass the flags to keelsonctl directly", err)
	}
	m.Config = m.found.Config
	if m.Known("initial-cluster") != nil { // a restore must not take a part of the list for the whole
		m.InitialCluster = ""
	}
	m.Variables = maps.Clone(m.process.variables)
	maps.DeleteFunc(m.Variables, func(_, value string) bool { return isUnknown(value) })
	return nil
}

// readConfiguration reads the configuration file that the member's flags or variables name.
func (m *Member) readConfiguration(path string) ([]byte, error) {
	if isUnknown(path) {
		return nil, m.errUnknown("config-file")
	}
	path, err := m.process.hostPath(path)
	if err != nil {
		return nil, fmt.Errorf("cannot locate the member's --config-file: %w", err)
	}
	text, err := readRegular(path)
	if err != nil {
		return nil, err
	}
	return text, checkAliases(text)
}

// Path returns where this machine has a file of the member. The empty path stays empty.
func (m *Member) Path(path string) (string, error) {
	if path == m.DataDir {
		return m.dataDirPath()
	}
	if path == "" {
		return "", nil
	}
	return m.process.hostPath(path)
}

// dataDirPath returns where this machine has the data directory, unless the member itself would refuse that directory.
func (m *Member) dataDirPath() (string, error) {
	if err := m.Known("data-dir"); err != nil {
		return "", err
	}
	path, err := m.process.hostPath(m.DataDir)
	if err != nil {
		return "", err
	}
	if err := m.CheckDefaultDir(path); err != nil {
		return "", err
	}
	return path, nil
}
