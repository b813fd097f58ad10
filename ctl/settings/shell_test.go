// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package settings

import (
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
)

// podWithScript is a manifest whose member is started by a shell.
func podWithScript(script string) string {
	return podWith("command: [/bin/sh, -ec, " + strconv.Quote(script) + ", sh, --name, 'p q']\n    env: [{name: NODE, value: n1}]")
}

var scripts = []string{
	"umask 077; etcd --name=a",
	"exec etcd \\\n  --name \"a\\\n b\"c\\ d'e\\' 2>&1",
	`etcd --name="\a\"\$\\" # --name=b`,
	`A='--name a  --wal-dir'; etcd $A "$NODE/${NODE}" --data-dir=${NODE:-b}`,
	`A=; etcd $A --name=${A:-b$NODE} --wal-dir ""`,
	`ETCD_NAME=local; etcd`,
	`ETCD_NAME=a; export ETCD_NAME; etcd`,
	`export ETCD_NAME=$NODE && mkdir -p . && exec etcd`,
	`set -eu; set -a; ETCD_NAME=a; set +a; etcd`,
	`NODE=b ETCD_NAME=a etcd --wal-dir=$NODE`,
	`ETCD_NAME=a true; env ETCD_NAME=b true; etcd`,
	`GOMAXPROCS=$(echo 2) nice -n 1 env ETCD_NAME=a etcd | cat`,
	"if [ -e /missing ]; then echo etcd; fi\nuntil true; do sleep 1; done\n{ etcd --name=a; }",
	`(true &); exec etcd "$@"`,
	`etcd --name="$2"`,
}

// TestScript compares what is read from a script with what a real shell gives a program in the server's place.
func TestScript(t *testing.T) {
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "etcd"), []byte("#!/bin/sh\nprintf '%s|' \"$ETCD_NAME\" \"$@\"\n"), 0o700); err != nil {
		t.Fatal(err)
	}
	for _, script := range scripts {
		shell := exec.CommandContext(t.Context(), "/bin/sh", "-ec", script, "sh", "--name", "p q")
		shell.Env = []string{"PATH=" + dir + ":" + os.Getenv("PATH"), "NODE=n1"}
		want, err := shell.Output()
		if err != nil {
			t.Fatalf("%q: %v", script, err)
		}
		m := mustParse(t, podWithScript(script))
		got := strings.Join(append([]string{m.Variables["ETCD_NAME"]}, m.process.args...), "|") + "|"
		if got != string(want) || m.Container() != "store" || !m.IsPod() {
			t.Errorf("%q: %s in %s, want %s", script, got, m.Container(), want)
		}
	}
}

func TestScriptChangesDirectory(t *testing.T) {
	if m := mustParse(t, podWithScript("cd /data && cd a && exec etcd --data-dir=b")); !m.HasDataDir("/srv/data/a/b") {
		t.Errorf("the data are in %s of %s", m.DataDir, m.process.workingDir)
	}
}

// FuzzScript checks that any script is refused, or leads to the server.
func FuzzScript(f *testing.F) {
	for _, script := range scripts {
		f.Add(script)
	}
	f.Fuzz(func(t *testing.T, script string) {
		p := newProcess()
		p.isServer = serverName.MatchString
		p.inherits = func(string) bool { return true }
		if err := p.start([]string{"sh", "-c", script, "sh", "a"}); err == nil && !p.isServer(p.program) {
			t.Errorf("the program is %q", p.program)
		}
	})
}
