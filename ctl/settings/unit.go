// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package settings

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// Unit is a service of systemd, with its drop-ins.
type Unit struct {
	// Name is the name for systemctl, such as etcd.service.
	Name string
	// Installed says whether systemd takes this file for Name. If not, only the drop-ins beside the file were read.
	Installed bool
	// ExecStart is the value that counts, as it is written. Continuation lines are joined, and nothing is expanded.
	ExecStart string
	// Program is the first word of ExecStart, without prefixes such as "-".
	Program string

	user, group string // user is unknown if systemd chooses one
	service     service
}

// fromUnitFile reads a unit whose file the user has named.
func (root machine) fromUnitFile(file string, text []byte) (*Member, error) {
	path, err := filepath.Abs(file)
	if err != nil {
		return nil, err
	}
	dir := filepath.Dir(path)
	u := &Unit{Name: unitName(path)}
	installed := root.unitFile(u.Name)
	u.Installed = sameFile(installed, path)
	dirs := root.unitDirs()
	switch {
	case filepath.Base(path) == ProgramDropIn && root.installedUnit(unitOfDropIn(path)) == nil:
		return nil, fmt.Errorf("the unit %s %w. Follow %s. Reinstall or unmask the unit only if the member's data is still in its data "+
			"directory, because the unit would otherwise start an empty member", unitOfDropIn(path), ErrUnitRemoved, MoveGuide)
	case strings.HasSuffix(dir, serviceSuffix+".d"):
		return nil, fmt.Errorf("this file is only a drop-in of %s. Pass the unit file itself", unitOfDropIn(path))
	case strings.Contains(path, "/systemd/user/"):
		return nil, errors.New("a systemd user unit also inherits the user's environment, which keelsonctl cannot read. " + otherSource)
	case u.Installed:
	case installed != "" && slices.Contains(dirs, dir):
		return nil, fmt.Errorf("systemd uses the file %s for this unit. Pass that file instead", installed)
	default:
		dirs = []string{dir}
	}
	if u.service, err = readService(u.Name, text, dirs); err != nil {
		return nil, err
	}
	m, err := root.prepare(u)
	if err != nil {
		return nil, err
	}
	if err := u.start(m.process); err != nil {
		return nil, fmt.Errorf("in the systemd unit, %w. %s", err, otherSource)
	}
	return m, m.inspect(m.readConfiguration)
}

// unitName returns the name of the unit in a file. A link is an alias, unless it names an instance of a template.
func unitName(path string) string {
	target, err := filepath.EvalSymlinks(path)
	isAlias := err == nil && filepath.Ext(target) == serviceSuffix && !strings.Contains(filepath.Base(path), "@")
	if isAlias {
		return filepath.Base(target)
	}
	return filepath.Base(path)
}

// fromUnitThatReads reads the usual unit that has a file as its environment file or its configuration file. It returns
// nil if there is none, or if its command can't be followed.
func (root machine) fromUnitThatReads(file string) (*Member, error) {
	var found *Member
	for _, name := range []string{KeelsonUnit, etcdUnit} {
		m, err := root.fromUnitIfItReads(name, file)
		switch {
		case err != nil:
			return nil, fmt.Errorf("cannot load the unit %s, which reads this file: %w", name, err)
		case m != nil && found != nil && m.unit.Name != found.unit.Name:
			return nil, fmt.Errorf("both %s and %s read this file, so it is unclear which unit runs the member. "+
				"Pass the member's unit file with --settings", KeelsonUnit, etcdUnit)
		}
		found = cmp.Or(found, m)
	}
	return found, nil
}

func (root machine) fromUnitIfItReads(name, file string) (*Member, error) {
	u := root.installedUnit(name)
	if u == nil {
		return nil, nil
	}
	isEnvironmentFile := slices.ContainsFunc(root.environmentFiles(u), func(e environmentFile) bool { return sameFile(e.path, file) })
	m, err := root.prepare(u)
	if err == nil {
		if followed := u.start(m.process) == nil; !followed {
			return nil, nil
		}
		err = m.inspect(m.readConfiguration)
	}
	switch {
	case isEnvironmentFile:
		return m, err
	case err == nil && m.hasConfiguration(file):
		return m, nil
	}
	return nil, nil
}

func (m *Member) hasConfiguration(file string) bool {
	path, err := m.Path(m.ConfigFile)
	return err == nil && sameFile(path, file)
}

// installedUnit returns nil for a unit that is missing, masked or can't be read.
func (root machine) installedUnit(name string) *Unit {
	file := root.unitFile(name)
	text, err := readRegular(file)
	if err != nil {
		return nil
	}
	u := &Unit{Name: unitName(file), Installed: true}
	if u.service, err = readService(u.Name, text, root.unitDirs()); err != nil {
		return nil
	}
	return u
}

// prepare returns a member whose process has the unit's variables and directories, and no command yet.
func (root machine) prepare(u *Unit) (*Member, error) {
	p := newProcess()
	p.isServer = root.isServer
	passed := map[string]bool{}
	for _, name := range u.words("PassEnvironment") {
		passed[name] = true
	}
	p.inherits = func(name string) bool { return passed[name] || setAtStart.MatchString(name) }
	p.workingDir = cmp.Or(strings.TrimPrefix(u.value("WorkingDirectory"), "-"), "/")
	u.user = u.value("User")
	u.group = u.value("Group")
	if slices.Contains([]string{"1", "yes", "true", "on"}, u.value("DynamicUser")) {
		u.user = unknown
	}
	if u.value("RootDirectory") != "" || u.value("RootImage") != "" {
		clear(p.mounts)
	}
	for _, bind := range append(u.words("BindPaths"), u.words("BindReadOnlyPaths")...) {
		paths := strings.Split(strings.TrimPrefix(bind, "-"), ":")
		p.mounts[filepath.Clean(paths[min(1, len(paths)-1)])] = paths[0]
	}
	return &Member{process: p, unit: u}, root.setVariables(u, p)
}

// setAtStart matches the variables that systemd or a shell sets.
var setAtStart = regexp.MustCompile(`^(\w+_DIRECTORY|HOME|HOSTNAME|INVOCATION_ID|LANG|LOGNAME|PATH|PWD|RANDOM|SHELL|UID|USER)$`)

// setVariables sets the variables in systemd's order: an environment file wins over Environment.
func (root machine) setVariables(u *Unit, p *process) error {
	for _, word := range u.words("Environment") {
		p.takeAssignments([]string{word})
	}
	for _, file := range root.environmentFiles(u) {
		if isUnknown(file.path) {
			return errors.New("the unit's EnvironmentFile contains a specifier that only systemd can expand. " + otherSource)
		}
		text, err := readRegular(file.path)
		if file.optional && errors.Is(err, fs.ErrNotExist) {
			continue
		} else if err != nil {
			return fmt.Errorf("an environment file of the unit can't be read: %w", err)
		}
		p.spend(file.path + string(text))
		if err := cmp.Or(p.check(), p.addEnvironment(file.path, text)); err != nil {
			return fmt.Errorf("%s: %w", file.path, err)
		}
	}
	for _, word := range u.words("UnsetEnvironment") {
		if name, value, hasValue := strings.Cut(word, "="); !hasValue || p.variables[name] == value {
			delete(p.variables, name)
		}
	}
	return nil
}

type environmentFile struct {
	path     string
	optional bool
}

func (root machine) environmentFiles(u *Unit) (files []environmentFile) {
	for _, value := range u.service["EnvironmentFile"] {
		pattern, optional := strings.CutPrefix(u.specify(value), "-")
		if !filepath.IsAbs(pattern) && !isUnknown(pattern) { // systemd ignores it
			continue
		}
		paths, _ := filepath.Glob(root.path(pattern)) // a bad pattern matches nothing
		if len(paths) == 0 {
			paths = []string{root.path(pattern)}
		}
		for _, path := range paths {
			if !sameFile(path, os.DevNull) {
				files = append(files, environmentFile{path, optional})
			}
		}
	}
	return files
}

// start gives a process the unit's command.
func (u *Unit) start(p *process) error {
	if n := len(u.service["ExecStart"]); n != 1 {
		return fmt.Errorf("ExecStart has %d commands, but must have exactly one", n)
	}
	u.ExecStart = u.service.last("ExecStart")
	written, err := splitWords(u.ExecStart, asInC)
	if err != nil || len(written) == 0 {
		return errors.New("ExecStart is missing a closing quote")
	}
	u.Program = strings.TrimLeft(written[0], "-@:+!")
	prefixes := strings.TrimSuffix(written[0], u.Program)
	args := written[1:]
	if strings.Contains(prefixes, "@") && len(args) > 0 { // the first is the name of the process
		args = args[1:]
	}
	if strings.ContainsAny(prefixes, "+!") { // it runs as root
		u.user = ""
		u.group = ""
	}
	words := []string{u.specify(u.Program)}
	for _, arg := range args {
		if strings.Contains(prefixes, ":") {
			words = append(words, u.specify(arg))
		} else {
			words = append(words, p.expandWord(u.specify(arg))...)
		}
	}
	return cmp.Or(p.check(), p.start(words))
}

// installedName matches more than serverName, because the file can be looked at.
var installedName = regexp.MustCompile(`^(etcd|keelson)([-_.\d].*)?$`)

// isServer says whether a program of this machine is the server. A script with its name may add flags, or start a
// container.
func (root machine) isServer(program string) bool {
	if !installedName.MatchString(filepath.Base(program)) || filepath.Ext(program) == ".sh" {
		return false
	}
	paths := []string{program}
	if !filepath.IsAbs(program) {
		paths = []string{"/usr/local/sbin/" + program, "/usr/local/bin/" + program, "/usr/sbin/" + program, "/usr/bin/" + program}
	}
	for _, path := range paths {
		if exists(root.path(path)) {
			return !isScript(root.path(path))
		}
	}
	return true
}

func isScript(path string) bool {
	f, err := open(path)
	if err != nil {
		return false
	}
	defer func() { _ = f.Close() }() // it was only read
	if info, err := f.Stat(); err != nil || !info.Mode().IsRegular() {
		return false
	}
	start, _ := io.ReadAll(io.LimitReader(f, 2)) // without a start it is no script
	return string(start) == "#!"
}

// value returns the value of a key that has only one.
func (u *Unit) value(key string) string { return u.specify(u.service.last(key)) }

// words returns the words of all values of a key.
func (u *Unit) words(key string) (all []string) {
	for _, value := range u.service[key] {
		words, err := splitWords(value, strictlyAsInC)
		if err != nil { // systemd takes the words before the open quote
			words = words[:len(words)-1]
		}
		for _, word := range words {
			if strings.Contains(word, badEscape) {
				break
			}
			all = append(all, u.specify(word))
		}
	}
	return all
}

var specifier = regexp.MustCompile(`%[%a-zA-Z0-9]`)

// specify replaces specifiers such as %H. Those that settings hardly have are unknown.
func (u *Unit) specify(text string) string {
	if !strings.Contains(text, "%") {
		return text
	}
	host, _ := os.Hostname() // without one, it is unknown
	short, _, _ := strings.Cut(host, ".")
	prefix, instance := splitUnitName(u.Name)
	values := map[string]string{
		"%%": "%", "%H": host, "%l": short, "%n": u.Name, "%N": strings.TrimSuffix(u.Name, serviceSuffix), "%p": prefix, "%i": instance,
		"%C": "/var/cache", "%E": "/etc", "%L": "/var/log", "%S": "/var/lib", "%t": "/run",
	}
	return specifier.ReplaceAllStringFunc(text, func(found string) string { return cmp.Or(values[found], unknown) })
}
