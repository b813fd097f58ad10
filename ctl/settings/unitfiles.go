// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package settings

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

const serviceSuffix = ".service"

// unitDirs are the directories of systemd's units. A file hides those with the same name in later directories.
var unitDirs = []string{
	"/etc/systemd/system.control", "/run/systemd/system.control", "/run/systemd/transient", "/run/systemd/generator.early",
	"/etc/systemd/system", "/etc/systemd/system.attached", "/run/systemd/system", "/run/systemd/system.attached",
	"/run/systemd/generator", "/usr/local/lib/systemd/system", "/lib/systemd/system", "/usr/lib/systemd/system",
	"/run/systemd/generator.late",
}

func (root machine) path(path string) string { return filepath.Join(string(root), path) }

func (root machine) unitDirs() (dirs []string) {
	for _, dir := range unitDirs {
		dirs = append(dirs, root.path(dir))
	}
	return dirs
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

func sameFile(a, b string) bool {
	first, firstErr := os.Stat(a)
	second, secondErr := os.Stat(b)
	return firstErr == nil && secondErr == nil && os.SameFile(first, second)
}

// splitUnitName returns "etcd" and "n1" for etcd@n1.service.
func splitUnitName(name string) (prefix, instance string) {
	prefix, instance, _ = strings.Cut(strings.TrimSuffix(name, serviceSuffix), "@")
	return prefix, instance
}

// withTemplate returns the names that a unit's file can have.
func withTemplate(name string) []string {
	if prefix, instance := splitUnitName(name); instance != "" {
		return []string{name, prefix + "@" + serviceSuffix}
	}
	return []string{name}
}

// unitFile returns the file that systemd takes for a unit. It is empty if there is none.
func (root machine) unitFile(name string) string {
	for _, name := range withTemplate(name) {
		for _, dir := range root.unitDirs() {
			if file := filepath.Join(dir, name); exists(file) {
				return file
			}
		}
	}
	return ""
}

// dropIns returns the drop-ins of a unit in some directories, in the order in which they count.
func dropIns(name string, dirs []string) ([]string, error) {
	names := withTemplate(name)
	prefix, _ := splitUnitName(name)
	for i := strings.LastIndex(prefix, "-"); i > 0; i = strings.LastIndex(prefix[:i], "-") {
		names = append(names, prefix[:i+1]+serviceSuffix)
	}
	var dropInDirs []string
	for _, dir := range dirs {
		for _, name := range names {
			dropInDirs = append(dropInDirs, filepath.Join(dir, name+".d"))
		}
	}
	for _, dir := range dirs {
		dropInDirs = append(dropInDirs, filepath.Join(dir, "service.d"))
	}
	byName := map[string]string{}
	for _, dir := range dropInDirs {
		entries, err := os.ReadDir(dir)
		if errors.Is(err, fs.ErrPermission) {
			return nil, err
		}
		for _, entry := range entries {
			if file := entry.Name(); strings.HasSuffix(file, ".conf") && !strings.HasPrefix(file, ".") {
				byName[file] = cmp.Or(byName[file], filepath.Join(dir, file))
			}
		}
	}
	var files []string
	for _, name := range slices.Sorted(maps.Keys(byName)) {
		if !sameFile(byName[name], os.DevNull) {
			files = append(files, byName[name])
		}
	}
	return files, nil
}

// service has the values of the section [Service], by their keys. An empty value removes those before it.
type service map[string][]string

// readService reads a unit's file and its drop-ins in some directories.
func readService(name string, text []byte, dirs []string) (service, error) {
	files, err := dropIns(name, dirs)
	if err != nil {
		return nil, err
	}
	s := service{}
	s.add(string(text))
	var size budget
	for _, file := range files {
		text, err := readRegular(file)
		if err != nil {
			return nil, fmt.Errorf("a drop-in of the unit can't be read: %w", err)
		}
		s.add(size.spend(string(text)))
		if err := size.check(); err != nil {
			return nil, err
		}
	}
	if len(s["EnvironmentFile"]) > maxEnvironmentFiles {
		return nil, fmt.Errorf("the unit has more than %d EnvironmentFile lines. Remove some of them", maxEnvironmentFiles)
	}
	return s, nil
}

// maxEnvironmentFiles is far above those of any unit. Each may be a pattern that searches many directories.
const maxEnvironmentFiles = 100

func (s service) add(text string) {
	section := ""
	for _, line := range unitLines(text) {
		key, value, assigns := strings.Cut(line, "=")
		key = strings.TrimSpace(key)
		value = strings.TrimSpace(value)
		switch {
		case strings.HasPrefix(key, "["):
			section = key
		case section != "[Service]" || !assigns:
		case value == "":
			delete(s, key)
		default:
			s[key] = append(s[key], value)
		}
	}
}

// last returns the value of a key that has only one.
func (s service) last(key string) string {
	if len(s[key]) == 0 {
		return ""
	}
	return s[key][len(s[key])-1]
}

// unitLines returns the lines of a unit's file without comments, and with continuation lines joined. The reader of
// go-systemd differs from systemd in comments within such lines, in CRLF, and in lines above 2 KiB.
func unitLines(text string) (lines []string) {
	text = strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(strings.TrimPrefix(text, byteOrderMark))
	var joined strings.Builder
	for line := range strings.SplitSeq(text+"\n", "\n") {
		switch {
		case isComment(line):
		case endsInEscape(line):
			joined.WriteString(line[:len(line)-1] + " ")
		default:
			lines = append(lines, joined.String()+line)
			joined.Reset()
		}
	}
	return lines
}

func isComment(line string) bool { return strings.IndexAny(strings.TrimLeft(line, " \t"), "#;") == 0 }

// endsInEscape says whether a line ends in a backslash that is not escaped itself.
func endsInEscape(line string) bool { return (len(line)-len(strings.TrimRight(line, `\`)))%2 == 1 }
