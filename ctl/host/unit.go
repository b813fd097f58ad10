// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package host

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"keelson.io/keelson/ctl/settings"
	"keelson.io/keelson/internal/fsutil"
)

// unit is the member's service of systemd. keelsonctl changes it only by two drop-ins of its own.
type unit struct {
	*settings.Unit
	args []string // of the program, as systemd expands them
}

// stopDropIn keeps a unit from starting. It also lists the units that systemd has stopped together with it.
const (
	stopDropIn   = "keelsonctl-stopped.conf"
	alsoStopped  = "# Also stopped:"
	stopTemplate = "# To start this unit again, run: keelsonctl node start\n" + alsoStopped + " %s\n[Unit]\nAssertPathExists=!%s\n"
)

func openUnit(ctx context.Context, m *settings.Member) (*unit, error) {
	u := &unit{Unit: m.Unit(), args: m.Args()}
	state, err := u.show(ctx, "LoadState")
	if err != nil {
		return nil, err
	}
	if !u.Installed {
		return nil, fmt.Errorf("%s is not the file that systemd uses for %s. Pass the installed unit file with --settings", m.File, u.Name)
	}
	if state["LoadState"] != "loaded" {
		return nil, fmt.Errorf("systemd has not loaded the unit %s (its load state is %s). Pass the member's unit file with --settings",
			u.Name, state["LoadState"])
	}
	return u, nil
}

// String implements fmt.Stringer.
func (u *unit) String() string { return u.Name }

// systemctl runs a command that may be repeated. A signal that interrupts a job often goes to the whole process group,
// and comes twice. The second one must not end the job's rollback.
func systemctl(ctx context.Context, args ...string) (string, error) {
	output, err := exec.CommandContext(ctx, "systemctl", args...).CombinedOutput()
	if exit, ended := errors.AsType[*exec.ExitError](err); ended && !exit.Exited() && ctx.Err() == nil {
		output, err = exec.CommandContext(ctx, "systemctl", args...).CombinedOutput()
	}
	if err != nil {
		return "", fmt.Errorf("'systemctl %s' failed (%w): %s", strings.Join(args, " "), err, strings.TrimSpace(string(output)))
	}
	return string(output), nil
}

// show returns some properties of the unit.
func (u *unit) show(ctx context.Context, properties ...string) (map[string]string, error) {
	output, err := systemctl(ctx, "show", "--property="+strings.Join(properties, ","), "--", u.Name)
	values := map[string]string{}
	for line := range strings.Lines(output) {
		name, value, _ := strings.Cut(strings.TrimSpace(line), "=")
		values[name] = value
	}
	return values, err
}

func (u *unit) isOn(ctx context.Context) bool { return isActive(ctx, u.Name) }

func (u *unit) isHeld() bool {
	_, err := os.Stat(u.dropIn(stopDropIn))
	return err == nil
}

func isActive(ctx context.Context, name string) bool {
	state, _ := systemctl(ctx, "show", "--value", "--property=ActiveState", "--", name) // the next call fails, too
	return slices.Contains([]string{"active", "activating", "reloading"}, strings.TrimSpace(state))
}

func (u *unit) dropIn(name string) string { return settings.DropIn(u.Name, name) }

// readDropIn returns "" for a drop-in that is missing.
func (u *unit) readDropIn(name string) (string, error) {
	text, err := settings.ReadFile(u.dropIn(name))
	if errors.Is(err, fs.ErrNotExist) {
		return "", nil
	}
	return string(text), err
}

// writeDropIn removes the drop-in if the text is empty.
func writeDropIn(ctx context.Context, path, text string) error {
	err := os.MkdirAll(filepath.Dir(path), 0o755)
	if text == "" {
		err = errors.Join(err, os.RemoveAll(path), fsutil.Sync(filepath.Dir(path)))
	} else {
		err = errors.Join(err, fsutil.Replace(path, []byte(text), 0o644), fsutil.Sync(filepath.Dir(filepath.Dir(path))))
	}
	if err != nil {
		return err
	}
	_, err = systemctl(ctx, "daemon-reload")
	return err
}

// noted returns what follows a comment's beginning in a drop-in.
func noted(dropIn, comment string) string {
	_, rest, _ := strings.Cut(dropIn, comment)
	line, _, _ := strings.Cut(rest, "\n")
	return strings.TrimSpace(line)
}

func (u *unit) stop(ctx context.Context) error {
	earlier, err := u.readDropIn(stopDropIn)
	if err != nil {
		return err
	}
	dependents, err := u.show(ctx, "RequiredBy", "BoundBy", "ConsistsOf")
	if err != nil {
		return err
	}
	also := strings.Fields(noted(earlier, alsoStopped))
	for _, names := range dependents {
		for name := range strings.FieldsSeq(names) {
			if isActive(ctx, name) {
				also = append(also, name)
			}
		}
	}
	if err := writeDropIn(ctx, u.dropIn(stopDropIn), fmt.Sprintf(stopTemplate, strings.Join(also, " "), u.dropIn(stopDropIn))); err != nil {
		return err
	}
	_, err = systemctl(ctx, "stop", "--", u.Name)
	return err
}

func (u *unit) start(ctx context.Context) error {
	stopped, err := u.readDropIn(stopDropIn)
	if err != nil {
		return err
	}
	if err := writeDropIn(ctx, u.dropIn(stopDropIn), ""); err != nil {
		return err
	}
	_, _ = systemctl(ctx, "reset-failed", "--", u.Name) // a unit that is not loaded has not failed
	_, err = systemctl(ctx, slices.Concat([]string{"start", "--no-block", "--", u.Name}, strings.Fields(noted(stopped, alsoStopped)))...)
	return err
}

func (u *unit) failure(ctx context.Context, since time.Time) error {
	state, err := u.show(ctx, "ActiveState", "SubState", "Job", "ExecMainStatus")
	if err != nil {
		return nil // nothing is known of a failure
	}
	isDown := state["ActiveState"] == "failed" || state["ActiveState"] == "inactive"
	staysDown := isDown && state["Job"] == ""
	if !staysDown && state["SubState"] != "auto-restart" {
		return nil
	}
	journal := exec.CommandContext(ctx, "journalctl", "--output=cat", fmt.Sprint("--since=@", since.Unix()), "_SYSTEMD_UNIT="+u.Name)
	output, _ := journal.Output() // the member may log elsewhere
	return fmt.Errorf("%s has ended with exit code %s. Its last output was:\n%s", u, state["ExecMainStatus"], excerpt(string(output)))
}
