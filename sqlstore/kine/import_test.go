// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package kine

import (
	"database/sql"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
)

// usedEnv makes the test's program another process that uses the database at the variable's path.
const usedEnv = "KEELSON_TEST_KINE"

func TestMain(m *testing.M) {
	if path := os.Getenv(usedEnv); path != "" {
		use(path)
		return
	}
	os.Exit(m.Run())
}

// use writes a row, as k3s does, and has the database open until standard input ends.
func use(path string) {
	db, err := sql.Open("sqlite", "file:"+path)
	if err == nil {
		_, err = db.Exec(`INSERT INTO kine (name) VALUES ('other')`)
	}
	fmt.Println("wrote", err)
	_, _ = io.Copy(io.Discard, os.Stdin) // it is a pipe
	_ = db.Close()                       // the parent looks at the file
}

// TestUsedMeanwhile starts another process on the database while it is read. The result must not count, whether that
// process still runs or not, and its -shm file must stay.
func TestUsedMeanwhile(t *testing.T) {
	for _, ends := range []bool{false, true} {
		for _, files := range [][]string{{""}, {"", "-wal"}} {
			t.Run(fmt.Sprint(ends, len(files)), func(t *testing.T) {
				path := filepath.Join(t.TempDir(), "state.db")
				for _, suffix := range files {
					content, err := os.ReadFile("../../test/restore/testdata/kine.db" + suffix)
					if err := errors.Join(err, os.WriteFile(path+suffix, content, 0o600)); err != nil {
						t.Fatal(err)
					}
				}
				_, err := read(t.Context(), path, func(*sql.Tx) error {
					end := startOther(t, path)
					if ends {
						end()
					}
					return nil
				})
				if !errors.Is(err, ErrInUse) {
					t.Errorf("the read returned %v", err)
				}
				if _, err := os.Stat(path + "-shm"); !ends && err != nil {
					t.Errorf("the other process's file: %v", err)
				}
			})
		}
	}
}

// startOther returns when the other process has written. end ends it.
func startOther(t *testing.T, path string) (end func()) {
	t.Helper()
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.CommandContext(t.Context(), self)
	cmd.Env = append(os.Environ(), usedEnv+"="+path)
	in, err1 := cmd.StdinPipe()
	out, err2 := cmd.StdoutPipe()
	if err := errors.Join(err1, err2, cmd.Start()); err != nil {
		t.Fatal(err)
	}
	var result string
	if _, err := fmt.Fscanln(out, new(string), &result); err != nil || result != "<nil>" {
		t.Errorf("the other process's write: %s, %v", result, err)
	}
	end = func() {
		_ = in.Close() // a second call does nothing
		_ = cmd.Wait()
	}
	t.Cleanup(end)
	return end
}
