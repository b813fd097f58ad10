// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package settings

import (
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// newMachine returns a machine with some files.
func newMachine(t *testing.T, files map[string]string) machine {
	t.Helper()
	root := machine(t.TempDir())
	for name, text := range files {
		write(t, root.path(name), text)
	}
	return root
}

func (root machine) mustRead(t *testing.T, file string) *Member {
	t.Helper()
	m, err := root.read(root.path(file))
	if err != nil {
		t.Fatal(err)
	}
	return m
}

func link(t *testing.T, target, path string) {
	t.Helper()
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.Symlink(target, path); err != nil {
		t.Fatal(err)
	}
}

const (
	packagedUnit = "/lib/systemd/system/keelson.service"
	debianUnit   = "/lib/systemd/system/etcd.service"
	debianText   = `[Service]
Environment=DAEMON_ARGS=
Environment=ETCD_NAME=%H
Environment=ETCD_DATA_DIR=/var/lib/etcd/default
EnvironmentFile=-/etc/default/%p
User=etcd
#ExecStart=/bin/sh -c "GOMAXPROCS=$(nproc) /usr/bin/etcd $DAEMON_ARGS"
ExecStart=/usr/bin/etcd $DAEMON_ARGS
`
)

// services have the name that systemd gives the server with them.
var services = map[string]string{
	"ExecStart=-/usr/bin/etcd --name a":                                                                    "a",
	"ExecStart=@/usr/bin/etcd store --name=a":                                                              "a",
	"ExecStart=/usr/bin/etcd \\\n# --name=b \\\n  ; c\n  --name=a":                                         "a",
	"ExecStart=/usr/bin/etcd \\\r\n --name=a\r\n":                                                          "a",
	"ExecStart=/usr/bin/etcd --name=a \\\n\nUser=root":                                                     "a",
	"# b \\\nExecStart = /usr/bin/etcd --name=a\n[Install]\nExecStart=/b":                                  "a",
	"ExecStart=/b\nExecStart=\nExecStart=/usr/bin/etcd --name=a":                                           "a",
	`ExecStart=/usr/bin/etcd --name="a 'b'"c'\x41\s\"'\.`:                                                  `a 'b'cA "\.`,
	"ExecStart=/usr/bin/etcd --name=%p-%N-%n-%%-%S-5%":                                                     "store-store-store.service-%-/var/lib-5%",
	"Environment=A=b\nExecStart=/usr/bin/etcd --name=${A}-$A-$${A}-${B}-${A:-c}":                           "b-$A-${A}--${A:-c}",
	"Environment=A=b\nExecStart=:/usr/bin/etcd --name=${A}":                                                "${A}",
	"Environment=\"A=--name 'a b'\"\nExecStart=/usr/bin/etcd $B $A":                                        "a b",
	"Environment=A=a\nEnvironment=\nExecStart=/usr/bin/etcd --name=b${A}":                                  "b",
	"Environment=A=a B=b\nUnsetEnvironment=A\nExecStart=/usr/bin/etcd --name=${A}c":                        "c",
	"Environment=A=\"a b\" B=$A\nExecStart=/usr/bin/etcd --name=${A}${B}":                                  "a b$A",
	"Environment=A=a B=b\\.c A=d\nExecStart=/usr/bin/etcd --name=${A}${B}":                                 "a",
	"ExecStart=/usr/bin/ionice -c2 -n0 /usr/bin/env A=b /usr/bin/etcd --name=a":                            "a",
	"Environment=A=a\n" + `ExecStart=/bin/bash -c "GOMAXPROCS=$(nproc) /usr/bin/etcd --name=\"${A}\"$A$B"`: "aa",
	"ExecStart=/usr/bin/etcd --initial-cluster-token=" + strings.Repeat("x", 5000) + " --name=a":           "a",
}

func TestService(t *testing.T) {
	for text, want := range services {
		m := newMachine(t, map[string]string{"/store.service": "[Service]\n" + text}).mustRead(t, "/store.service")
		if err := m.Validate(); m.Name != want || err != nil {
			t.Errorf("%.200q: %q, %v; want %q", text, m.Name, err, want)
		}
	}
}

func TestPackagedUnit(t *testing.T) {
	root := newMachine(t, map[string]string{packagesFile: sample(t, "systemd/default")})
	m := root.mustRead(t, packagesFile)
	if _, err := m.Path(m.DataDir); err == nil || m.Known("name") == nil || m.Unit() != nil {
		t.Errorf("without the unit: %s in %s", m.Name, m.DataDir)
	}

	write(t, root.path(packagedUnit), sample(t, "systemd/keelson.service"))
	host, _ := os.Hostname()
	m = root.mustRead(t, packagesFile)
	if m.Name != host || !m.HasDataDir("/var/lib/keelson/data") || m.Endpoint() != "http://localhost:2379" || m.Validate() != nil {
		t.Errorf("%s in %s at %s", m.Name, m.DataDir, m.Endpoint())
	}
	if u := m.Unit(); u.Name != KeelsonUnit || !u.Installed || u.Program != "/usr/bin/keelson" || m.IsPod() {
		t.Errorf("the unit is %+v", u)
	}

	write(t, root.path("/copy"), sample(t, "systemd/default"))
	if m = root.mustRead(t, "/copy"); m.Known("data-dir") == nil {
		t.Errorf("a file that the unit does not read has its directory %s", m.DataDir)
	}

	write(t, root.path("/etc/systemd/system/keelson.service.d/own.conf"), "[Service]\nEnvironment=ETCD_DATA_DIR=/disk ETCD_NAME=loses")
	write(t, root.path(packagesFile), strings.ReplaceAll(sample(t, "systemd/default"), "#ETCD_", "ETCD_"))
	m = root.mustRead(t, packagesFile)
	if m.Name != "n1" || m.DataDir != "/disk" || m.Endpoint() != "https://10.0.0.1:2379" {
		t.Errorf("%s in %s at %s", m.Name, m.DataDir, m.Endpoint())
	}
}

// TestTakeover reads Debian's unit by its own file, by its alias and by its environment file.
func TestTakeover(t *testing.T) {
	root := newMachine(t, map[string]string{debianUnit: debianText, "/etc/default/etcd": `DAEMON_ARGS="--enable-v2=false --wal-dir /wal"`})
	link(t, root.path(debianUnit), root.path("/etc/systemd/system/etcd2.service"))
	want := func(execStart, program string) {
		t.Helper()
		for _, file := range []string{debianUnit, "/etc/systemd/system/etcd2.service", "/etc/default/etcd"} {
			m := root.mustRead(t, file)
			u := m.Unit()
			if u.Name != etcdUnit || u.ExecStart != execStart || u.Program != program || u.user != "etcd" {
				t.Errorf("%s: %+v", file, u)
			}
			if !m.HasDataDir("/var/lib/etcd/default") || m.WALDir != "/wal" {
				t.Errorf("%s: the data are in %s and %s", file, m.DataDir, m.WALDir)
			}
		}
	}
	want("/usr/bin/etcd $DAEMON_ARGS", "/usr/bin/etcd")
	write(t, root.path(DropIn(etcdUnit, ProgramDropIn)), "[Service]\nExecStart=\nExecStart=-/usr/bin/keelson\\\n$DAEMON_ARGS\n")
	want("-/usr/bin/keelson $DAEMON_ARGS", "/usr/bin/keelson")
}

// TestDropIns adds one drop-in after the other, of which some count.
func TestDropIns(t *testing.T) {
	const file = "/etc/systemd/system/multi-user.target.wants/my-etcd@n1.service"
	const template = "/lib/systemd/system/my-etcd@.service"
	root := newMachine(t, map[string]string{template: "[Service]\nEnvironment=ETCD_NAME=%i\nExecStart=/usr/bin/etcd"})
	link(t, root.path(template), root.path(file))
	for _, step := range []struct{ dropIn, name, want string }{
		{"/etc/systemd/system/other.service.d/9.conf", "a", "n1"},
		{"/etc/systemd/system/my-etcd@n1.service.d/9.conf.old", "a", "n1"},
		{"/etc/systemd/system/service.d/1.conf", "b", "b"},
		{"/lib/systemd/system/my-.service.d/1.conf", "c", "c"},
		{"/run/systemd/system/my-etcd@.service.d/3.conf", "d", "d"},
		{"/etc/systemd/system/my-etcd@n1.service.d/2.conf", "e", "d"},
		{"/lib/systemd/system/my-etcd@n1.service.d/3.conf", "f", "d"},
	} {
		write(t, root.path(step.dropIn), "[Service]\nEnvironment=ETCD_NAME="+step.name)
		if got := root.mustRead(t, file).Name; got != step.want {
			t.Errorf("with %s: %s, want %s", step.dropIn, got, step.want)
		}
	}
	link(t, os.DevNull, root.path("/etc/systemd/system/my-etcd@n1.service.d/3.conf"))
	if got := root.mustRead(t, file).Name; got != "e" {
		t.Errorf("with a masked drop-in: %s", got)
	}
	write(t, root.path("/home/my-etcd@n1.service"), "[Service]\nExecStart=/usr/bin/etcd")
	if m := root.mustRead(t, "/home/my-etcd@n1.service"); m.Name != "default" || m.Unit().Installed {
		t.Errorf("a file that systemd does not take has the name %s", m.Name)
	}
}

func TestUnitPaths(t *testing.T) {
	for text, want := range map[string]string{
		"ExecStart=/usr/bin/etcd --data-dir=d":                            "/d",
		"WorkingDirectory=-/srv\nExecStart=/usr/bin/etcd --data-dir=d":    "/srv/d",
		"WorkingDirectory=/srv\nExecStart=/usr/bin/keelson":               "/srv/default.keelson",
		"BindPaths=/disk:/srv\nExecStart=keelson --data-dir=/srv/d":       "/disk/d",
		"WorkingDirectory=/srv\nExecStart=/usr/bin/etcd":                  "",
		"WorkingDirectory=~\nExecStart=/usr/bin/etcd --data-dir=d":        "",
		"RootDirectory=/jail\nExecStart=/usr/bin/etcd --data-dir=/d":      "",
		"ExecStart=/usr/bin/etcd --data-dir=/srv/%m":                      "",
		"ExecStart=/usr/bin/keelson --name=%m":                            "",
		"ExecStart=/usr/bin/etcd --data-dir=${STATE_DIRECTORY}/d":         "",
		"PassEnvironment=A\nExecStart=/usr/bin/etcd --data-dir=/srv/${A}": "",
	} {
		m := mustParse(t, "[Service]\n"+text)
		if got, err := m.Path(m.DataDir); got != want || (err != nil) != (want == "") {
			t.Errorf("%q: %q, %v; want %q", text, got, err, want)
		}
	}
}

// TestDefaultDirBesideEtcds has a unit in which keelson has replaced an etcd without --data-dir.
func TestDefaultDirBesideEtcds(t *testing.T) {
	dir := t.TempDir()
	m := mustParse(t, "[Service]\nWorkingDirectory="+dir+"\nExecStart=/usr/bin/keelson")
	write(t, dir+"/default.etcd/member/snap/db", "data")
	if got, err := m.Path(m.DataDir); err == nil || !strings.Contains(err.Error(), "--data-dir=default.etcd") {
		t.Errorf("with only etcd's data: %q, %v", got, err)
	}
	write(t, dir+"/default.keelson/member/snap/keelson.db", "data")
	if got, err := m.Path(m.DataDir); got != dir+"/default.keelson" {
		t.Errorf("with data of its own: %q, %v", got, err)
	}
}

// TestWrapper has a script in the server's place, which may start a container.
func TestWrapper(t *testing.T) {
	root := newMachine(t, map[string]string{debianUnit: debianText, "/usr/bin/etcd": "#!/bin/sh\n", "/etc/default/etcd": "ETCD_NAME=n1"})
	if _, err := root.read(root.path(debianUnit)); err == nil || !strings.Contains(err.Error(), "Pass the member's environment file") {
		t.Errorf("the unit: %v", err)
	}
	if m := root.mustRead(t, "/etc/default/etcd"); m.Name != "n1" || m.Unit() != nil || m.Known("data-dir") == nil {
		t.Errorf("the environment file: %s in %s", m.Name, m.DataDir)
	}
}

func TestUnitOfConfigurationFile(t *testing.T) {
	file := write(t, filepath.Join(t.TempDir(), "config.yaml"), "data-dir: d")
	root := newMachine(t, map[string]string{debianUnit: "[Service]\nWorkingDirectory=/srv\nExecStart=/usr/bin/etcd --config-file " + file})
	if m, err := root.read(file); err != nil || m.Unit() == nil || !m.HasDataDir("/srv/d") {
		t.Errorf("%+v, %v", m, err)
	}
}

func TestUnitIsNotGuessed(t *testing.T) {
	root := newMachine(t, map[string]string{
		debianUnit: debianText, "/etc/systemd/system/etcd.service": debianText, DropIn(etcdUnit, ProgramDropIn): "[Service]\nUser=a",
		packagedUnit: "[Service]\nEnvironmentFile=/etc/default/etc?\nExecStart=/usr/bin/keelson", "/etc/default/etcd": "A=b",
	})
	files := map[string]string{debianUnit: "systemd uses the file", DropIn(etcdUnit, ProgramDropIn): "only a drop-in", "/etc/default/etcd": "both keelson.service and"}
	for _, file := range slices.Sorted(maps.Keys(files)) {
		if _, err := root.read(root.path(file)); err == nil || !strings.Contains(err.Error(), files[file]) {
			t.Errorf("%s: %v, want %q", file, err, files[file])
		}
	}
}

func TestFindUnit(t *testing.T) {
	for _, inUse := range []string{DropIn(etcdUnit, ProgramDropIn), "/etc/systemd/system/multi-user.target.wants/etcd.service"} {
		root := newMachine(t, map[string]string{packagesFile: sample(t, "systemd/default")})
		for _, step := range []struct{ file, want string }{
			{debianUnit, packagesFile}, {inUse, debianUnit}, {packagesFile, packagesFile},
		} {
			write(t, root.path(step.file), "A=b")
			if got := Find(string(root)); !slices.Equal(got, []string{root.path(step.want)}) {
				t.Errorf("with %s: %q, want %s", step.file, got, step.want)
			}
		}
	}
}
