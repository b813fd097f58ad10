// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package host

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"keelson.io/keelson/ctl/settings"
)

// The drop-in with another program notes the unit's own ExecStart, to which a rollback returns. Like keelson.service,
// the unit waits for remote file systems, which may have the backups.
const (
	ownCommand      = "# The unit's own command:"
	programTemplate = "# Written by keelsonctl migrate.\n" + ownCommand + " %s\n[Unit]\nAfter=remote-fs.target\n[Service]\nExecStart=\nExecStart=%s\n"
)

func (u *unit) definition() (string, error) { return u.readDropIn(settings.ProgramDropIn) }

func (u *unit) define(ctx context.Context, text string) error {
	return writeDropIn(ctx, u.dropIn(settings.ProgramDropIn), text)
}

func (u *unit) try(ctx context.Context, p Program) (*Trial, error) {
	if p.Image != "" {
		return nil, fmt.Errorf("--image only applies to a static Pod, but the member is the systemd unit %s. "+
			"Omit --image, or pass a static Pod manifest with --settings", u)
	}
	if u.Name != settings.KeelsonUnit && hasSecondMember(ctx) {
		return nil, fmt.Errorf("keelson.service is running as a second member on this node, and may take over the ports of %s. "+
			"If no client uses keelson.service, run 'systemctl disable --now keelson'. "+
			"If you run both members on purpose, on different ports, create the file /etc/keelson/two-members to skip this check", u)
	}
	before, err := u.definition()
	if err != nil {
		return nil, err
	}
	own := u.ExecStart
	if before != "" {
		own = noted(before, ownCommand)
	}
	if p.Path, err = findProgram(p, own); err != nil {
		return nil, err
	}
	command, err := replaceProgram(u.ExecStart, p)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", u, err)
	}
	t := &Trial{Program: p, Unchanged: command == normalized(u.ExecStart)}
	if command != normalized(own) {
		t.definition = fmt.Sprintf(programTemplate, own, command)
	}
	var dropped []bool
	dropped, t.Removed = p.drops(u.args)
	_, visible := p.drops(commandWords(u.ExecStart))
	if len(visible) != len(t.Removed) {
		return nil, fmt.Errorf("etcd would not start with the flags %s. keelsonctl cannot remove a flag that is inside a variable or "+
			"quotes, so remove these flags manually from the ExecStart of %s", strings.Join(t.Removed, ", "), u)
	}
	output, err := exec.CommandContext(ctx, p.Path, slices.Concat([]string{"--version"}, without(u.args, dropped))...).CombinedOutput()
	if err != nil {
		return nil, errRefused(p.Path, fmt.Sprintf("%v\n%s", err, output))
	}
	return t, t.readVersions(string(output))
}

// plainPath matches the paths that need no quotes in a unit.
var plainPath = regexp.MustCompile(`^/[\w./+-]+$`)

// findProgram returns the path of a program. own is the unit's own ExecStart.
func findProgram(p Program, own string) (string, error) {
	name := p.Path
	if name == "" {
		name = string(p.Kind)
		if _, program, _ := splitCommand(own); strings.HasPrefix(filepath.Base(program), name) {
			name = program
		}
	}
	path, err := exec.LookPath(name)
	if err == nil {
		path, err = filepath.Abs(path)
	}
	if err != nil {
		return "", fmt.Errorf("cannot find the %s binary: %w. Install it, or pass its path with --program", p.Kind, err)
	}
	if !settings.IsServer(path) { // later commands could not read the unit's settings
		return "", fmt.Errorf("%s is a script, or its name does not begin with %s, so keelsonctl would not recognize it as the server. "+
			"Pass the %[2]s binary itself with --program",
			path, p.Kind)
	}
	if !plainPath.MatchString(path) {
		return "", fmt.Errorf("the path %q contains characters that would need quoting in a systemd unit. "+
			"Move %s to a directory such as /usr/local/bin", path, p.Kind)
	}
	return path, nil
}

// commandWord matches a word of an ExecStart as it is written, with its quotes and backslashes.
var commandWord = regexp.MustCompile(`(?:\\.|"(?:\\.|[^"\\])*"|'(?:\\.|[^'\\])*'|\S)+`)

func commandWords(command string) []string { return commandWord.FindAllString(command, -1) }

func normalized(command string) string { return strings.Join(commandWords(command), " ") }

// splitCommand returns the parts of an ExecStart. The prefix has systemd's signs before the program.
func splitCommand(command string) (prefix, program string, args []string) {
	words := commandWords(command)
	if len(words) == 0 {
		return "", "", nil
	}
	program = strings.TrimLeft(words[0], "-+!:")
	return strings.TrimSuffix(words[0], program), program, words[1:]
}

// replaceProgram returns an ExecStart with another program, and without the flags that this does not know.
func replaceProgram(command string, p Program) (string, error) {
	prefix, program, args := splitCommand(command)
	if !settings.IsServer(program) || strings.HasPrefix(program, "@") {
		return "", errors.New("the unit's ExecStart does not begin with etcd or keelson. Change the program in the unit manually")
	}
	dropped, _ := p.drops(args)
	return strings.Join(slices.Concat([]string{prefix + p.Path}, without(args, dropped)), " "), nil
}
