// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package settings

import (
	"errors"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"keelson.io/keelson/internal/cmdline"
)

// process is the server as the kubelet or systemd starts it.
type process struct {
	budget
	program    string
	args       []string // without the program
	variables  map[string]string
	workingDir string // empty if it is not known
	// mounts has the path on this machine for each path of the process. It is empty for a volume that is no hostPath.
	mounts map[string]string

	// isServer says whether a program is etcd or keelson.
	isServer func(program string) bool
	// inherits says whether the process may get a variable that the settings don't have.
	inherits func(name string) bool

	warnings    []string
	ambiguities map[string]string // the warning that has made a variable unknown
}

func newProcess() *process {
	return &process{variables: map[string]string{}, mounts: map[string]string{"/": "/"}, ambiguities: map[string]string{}}
}

// otherSource is the advice if the command does not show the member's settings.
const otherSource = "Pass the member's environment file or configuration file with --settings, or pass the flags to keelsonctl directly"

// errNoServer says that a command starts another program.
var errNoServer = errors.New("starts neither etcd nor keelson directly")

var shells = []string{"sh", "ash", "bash", "dash"}

// launchers start a program with the same arguments, variables and files.
var launchers = []string{"catatonit", "chrt", "dumb-init", "exec", "go-runner", "ionice", "nice", "nohup", "numactl", "taskset", "tini"}

// start finds the server in a command, and takes its arguments.
func (p *process) start(words []string) error {
	words = p.skipLaunchers(words)
	switch {
	case len(words) == 0:
		return fmt.Errorf("the command %w", errNoServer)
	case slices.Contains(shells, filepath.Base(words[0])):
		return p.startShell(words[1:])
	}
	return p.startServer(words)
}

func (p *process) startServer(words []string) error {
	if !p.isServer(words[0]) {
		return fmt.Errorf("the command %.80q %w", cmdline.Name(strings.ReplaceAll(words[0], unknown, "...")), errNoServer)
	}
	p.program = words[0]
	p.args = words[1:]
	awaitsValue := false
	for _, arg := range p.args {
		name, _, hasValue := strings.Cut(arg, "=")
		isFlag := strings.HasPrefix(arg, "-")
		isValue := awaitsValue && !isFlag
		if isUnknown(name) && !isValue {
			return errors.New(strings.Join(append([]string{"the list of the member's flags " + atStart}, p.warnings...), "\n"))
		}
		awaitsValue = isFlag && !hasValue
	}
	return p.check()
}

// skipLaunchers returns a command without the programs before it that only start it.
func (p *process) skipLaunchers(words []string) []string {
	isNext := func(word string) bool {
		name := filepath.Base(word)
		return name == "env" || slices.Contains(shells, name) || p.isServer(word)
	}
	for len(words) > 0 {
		name := filepath.Base(words[0])
		switch {
		case name == "env":
			words = p.takeAssignments(words[1:])
		case slices.Contains(launchers, name):
			next := slices.IndexFunc(words, isNext)
			if next <= 0 {
				return words
			}
			words = words[next:]
		default:
			return words
		}
	}
	return nil
}

// takeAssignments sets the variables at the start of env's arguments, and returns the other arguments.
func (p *process) takeAssignments(words []string) []string {
	for i, word := range words {
		name, value, assigns := strings.Cut(word, "=")
		if !assigns || !variableName.MatchString(name) {
			return words[i:]
		}
		p.variables[name] = value
	}
	return nil
}

// lookup returns the value that a variable has when it is expanded.
func (p *process) lookup(name string) string {
	value, set := p.variables[name]
	if !set && p.inherits(name) {
		return unknown
	}
	return p.spend(value)
}

// serverName matches the names of the server's program, also with a version.
var serverName = regexp.MustCompile(`^(etcd|keelson)([-_]?v?\d[\d.]*)?$`)

// isKeelson says whether the program is surely keelson. One that is named etcd may be either.
func (p *process) isKeelson() bool { return strings.HasPrefix(filepath.Base(p.program), "keelson") }

// hostPath returns where this machine has a path of the process. The innermost mount counts.
func (p *process) hostPath(path string) (string, error) {
	if !filepath.IsAbs(path) && filepath.IsAbs(p.workingDir) {
		path = filepath.Join(p.workingDir, path)
	}
	switch {
	case isUnknown(path):
		return "", errors.New("a path in the member's settings " + atStart)
	case !filepath.IsAbs(path):
		return "", fmt.Errorf("the path %s is relative to the member's working directory, which is unknown", cmdline.Hide(path))
	case len(path) > maxPathBytes:
		return "", errors.New("a path in the member's settings is too long")
	}
	path = filepath.Clean(path)
	for dir := path; ; dir = filepath.Dir(dir) {
		host, mounted := p.mounts[dir]
		if filepath.IsAbs(host) && !isUnknown(host) {
			return filepath.Join(host, strings.TrimPrefix(path, dir)), nil
		}
		if mounted || dir == "/" {
			return "", fmt.Errorf("the member's path %s is not on a hostPath volume or another known mount, "+
				"so keelsonctl cannot find it outside the container", cmdline.Hide(path))
		}
	}
}

// maxPathBytes is Linux's limit.
const maxPathBytes = 4096
