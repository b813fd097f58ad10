// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package settings

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/user"
	"path/filepath"
	"strconv"
	"syscall"

	"keelson.io/keelson/datadir"
)

// HasDataDir says whether a path of this machine is the member's data directory.
func (m *Member) HasDataDir(path string) bool {
	own, err := m.Path(m.DataDir)
	if err != nil {
		return false
	}
	path, err = filepath.Abs(path)
	return err == nil && path == filepath.Clean(own)
}

// Handover is called before a command makes a member in a directory, and the function that it returns afterwards. That
// function is datadir.Dir.Own. But if the directory is the member's, and root has made it, the member's user gets it
// first, with the directories that were made above it. m may be nil.
func (m *Member) Handover(dir datadir.Dir) func() error {
	if m == nil || os.Geteuid() != 0 || !m.HasDataDir(dir.Data) {
		return dir.Own
	}
	dirs := []newDir{splitAtExisting(dir.Data)}
	if dir != datadir.New(dir.Data, "") {
		dirs = append(dirs, splitAtExisting(dir.WAL))
	}
	uid, gid, err := m.owner(splitAtExisting(filepath.Dir(filepath.Clean(dir.Data))).base)
	return func() error {
		if err != nil {
			return fmt.Errorf("cannot look up the user or group that the unit %s runs as: %w. "+
				"Create the missing user or group, and then run chown -R USER:GROUP on the restored files", m.unit.Name, err)
		}
		for _, d := range dirs {
			if err := d.chown(uid, gid); err != nil {
				return fmt.Errorf("cannot change the owner of the restored files: %w. Run chown -R on the files, "+
					"so that they belong to the user that the member runs as",
					err)
			}
		}
		return dir.Own()
	}
}

// newDir is a path in two parts: base exists, and rest is still to be made.
type newDir struct{ base, rest string }

func splitAtExisting(path string) newDir {
	d := newDir{base: filepath.Clean(path), rest: "."}
	for d.base != filepath.Dir(d.base) {
		if _, err := os.Lstat(d.base); err == nil {
			break
		}
		d = newDir{filepath.Dir(d.base), filepath.Join(filepath.Base(d.base), d.rest)}
	}
	return d
}

// owner returns the member's user and group: those of the Pod or the unit, or else the owner of the directory above
// its data.
func (m *Member) owner(above string) (uid, gid int, err error) {
	switch {
	case m.pod != nil:
		return m.pod.user, m.pod.group, nil
	case m.unit != nil && !isUnknown(m.unit.user+m.unit.group):
		return m.unit.owner()
	}
	if info, err := os.Stat(above); err == nil {
		s := info.Sys().(*syscall.Stat_t)
		return int(s.Uid), int(s.Gid), nil
	}
	return 0, 0, nil
}

// owner returns the numbers of User and Group. Without Group, it is the user's own.
func (u *Unit) owner() (uid, gid int, err error) {
	account, err := lookupUser(cmp.Or(u.user, "0"))
	if err != nil {
		return 0, 0, err
	}
	group := cmp.Or(u.group, account.Gid)
	if !isNumber(group) {
		named, err := user.LookupGroup(group)
		if err != nil {
			return 0, 0, err
		}
		group = named.Gid
	}
	uid, _ = strconv.Atoi(account.Uid) // they are numbers on Unix
	gid, _ = strconv.Atoi(group)
	return uid, gid, nil
}

// lookupUser finds a user by name or by number. A number needs no account.
func lookupUser(name string) (*user.User, error) {
	if !isNumber(name) {
		return user.Lookup(name)
	}
	if account, err := user.LookupId(name); err == nil {
		return account, nil
	}
	return &user.User{Uid: name, Gid: name}, nil
}

func isNumber(text string) bool {
	_, err := strconv.ParseUint(text, 10, 32)
	return err == nil
}

func isOwnedByRoot(info fs.FileInfo) bool { return info.Sys().(*syscall.Stat_t).Uid == 0 }

// chown gives the directory to a user if it is root's, and those above it that were missing. The user may make links
// meanwhile, so none of them is followed out of base.
func (d newDir) chown(uid, gid int) (err error) {
	base, err := os.Lstat(d.base)
	if err != nil || uid == 0 {
		return err
	}
	if !isOwnedByRoot(base) && !base.IsDir() { // a link that another user has made may lead anywhere
		return nil
	}
	root, err := os.OpenRoot(d.base)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, root.Close()) }()
	opened, err := root.Stat(".")
	replaced := err == nil && base.IsDir() && !os.SameFile(opened, base)
	if err != nil || replaced {
		return errors.Join(err, fmt.Errorf("the directory %s was replaced while the command was running", d.base))
	}
	for name := d.rest; ; name = filepath.Dir(name) {
		info, err := root.Lstat(name)
		if err == nil && info.IsDir() && isOwnedByRoot(info) {
			err = root.Lchown(name, uid, gid)
		}
		if err != nil || filepath.Dir(name) == "." {
			return err
		}
	}
}
