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
	"unicode/utf8"
)

const manifests = "../../manifests/"

func write(t *testing.T, path, text string) string {
	t.Helper()
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// parse reads a text on a machine without units.
func parse(text string) (*Member, error) { return machine(os.DevNull).parse("file", []byte(text)) }

func parseEnvironment(text []byte) (map[string]string, error) {
	p := newProcess()
	return p.variables, p.addEnvironment("file", text)
}

func mustParse(t *testing.T, text string) *Member {
	t.Helper()
	m, err := parse(text)
	if err != nil {
		t.Fatalf("%q: %v", text, err)
	}
	return m
}

func sample(t testing.TB, name string) string {
	t.Helper()
	text, err := os.ReadFile(manifests + name)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// environments have the variable A with a value, as systemd reads them.
var environments = map[string]string{
	"A=b":                        "b",
	"\ufeff# c\r\nA=b\r\n":       "b",
	"  A = b c \t\n":             "b c",
	"# A=c\n; A='\nA=b\n#A=d":    "b",
	"# c \\\r\nA=b":              "b",
	"# c \\\n\nA=b":              "b",
	"A=c\rA=b":                   "b",
	"A=c\nA=b":                   "b",
	"A=b # c":                    "b # c",
	"A=b,\\\nc\r\n":              "b,c",
	`A=b\ `:                      "b ",
	`A=b"c"\\\d`:                 `b"c"\d`,
	`A='b\ "c" $d'`:              `b\ "c" $d`,
	`A="b\"\\\$\n"`:              `b"\$\n`,
	"A=\"b\\\nc\nd\" 'e' f\n":    "bc\ndef",
	"A=\n":                       "",
	"words\n1=x\nB C=\"\n\"\nA=": "",
}

func TestEnvironment(t *testing.T) {
	for text, want := range environments {
		if got, err := parseEnvironment([]byte(text)); err != nil || !maps.Equal(got, map[string]string{"A": want}) {
			t.Errorf("%q: %q, %v; want %q", text, got, err, want)
		}
	}
}

// podWith is a manifest in which the member is the second container.
func podWith(container string) string {
	return `kind: Pod
spec:
  containers:
  - {name: etcd, command: [exporter, --name=other]}
  - name: store
    volumeMounts:
    - {name: data, mountPath: /data/}
    - {name: disk, mountPath: /data/wal, subPath: log}
    - {name: disk, mountPath: /own, subPathExpr: $(NODE)}
    - {name: memory, mountPath: /data/tmp}
    ` + container + `
  volumes:
  - {name: data, hostPath: {path: /srv/data}}
  - {name: disk, hostPath: {path: /mnt}}
  - {name: memory, emptyDir: {}}
`
}

func TestPod(t *testing.T) {
	m := mustParse(t, podWith(`command: [/usr/bin/keelson, --name]
    args: ["$(NODE)-$$(NODE)-$(NONE)"]
    workingDir: /data
    env: [{name: NODE, value: n1}, {name: ETCD_DATA_DIR, value: /data/$(NODE)}, {name: IP, valueFrom: {fieldRef: {fieldPath: status.podIP}}}]`))
	if m.Name != "n1-$(NODE)-$(NONE)" || !m.HasDataDir("/srv/data/n1/") {
		t.Errorf("%s in %s", m.Name, m.DataDir)
	}
	for path, want := range map[string]string{
		"/data": "/srv/data", "n1": "/srv/data/n1", "/data/wal/x": "/mnt/log/x", "/data/walk": "/srv/data/walk", "/own": "/mnt/n1",
		"/data/tmp/x": "", "/database": "", "/data/../etc": "",
	} {
		if got, err := m.Path(path); got != want || (err != nil) != (want == "") {
			t.Errorf("%s is %q, %v; want %q", path, got, err, want)
		}
	}
	m = mustParse(t, "\ufeff"+strings.ReplaceAll(sample(t, "kubeadm/pods/cp2.yaml"), "\n", "\r\n"))
	if m.Name != "cp2" || !m.HasDataDir("/var/lib/etcd") || strings.Count(m.InitialCluster, "=") != 2 {
		t.Errorf("%s in %s of %s", m.Name, m.DataDir, m.InitialCluster)
	}
}

// TestConfigurationFile names the file itself, in variables, and in a Pod that has it at another path.
func TestConfigurationFile(t *testing.T) {
	const text = "# a=b\nname: n7\ninitial-cluster: n7=http://localhost:2380\n"
	file := write(t, filepath.Join(t.TempDir(), "config"), text)
	for _, text := range []string{
		text, `{"name": "n7"}`, "ETCD_NAME=ignored\nETCD_CONFIG_FILE=" + file,
		strings.Replace(podWith("command: [etcd, --config-file=/data/config]"), "/srv/data", filepath.Dir(file), 1),
	} {
		m := mustParse(t, text)
		if _, err := m.Path(m.DataDir); m.Name != "n7" || err == nil {
			t.Errorf("%s: %s, and its relative directory gives %v", text, m.Name, err)
		}
	}
}

const secret = "hunter2"

var refused = map[string]string{
	"A=1\nAWS_SECRET_ACCESS_KEY='" + secret: "line 2: a closing quote is missing",
	"A=b\x00":                               "UTF-8",
	"\xff\xfeA\x00=\x00b\x00":               "UTF-8",
	"ETCD_CONFIG_FILE=config.yaml":          "is relative",
	"datastore-endpoint: " + secret:         "unknown setting",
	"kind: ClusterConfiguration":            "Pass the manifest of the member's Pod",
	"kind: Pod\nspec: " + secret:            "the Pod manifest is invalid",
	"kind: Pod\nspec: [" + secret:           "line 2",

	"A=\xff":               "UTF-8",
	"#!/bin/sh\nexec etcd": "cannot read settings from a script",

	"[Service]\nUser=a":                               "0 commands",
	"[Service]\nExecStart=etcd '" + secret:            "quote",
	"[Service]\nExecStart=etcd gateway start":         "not a valid flag",
	"[Service]\nExecStart=/usr/bin/docker run etcd":   `"/usr/bin/docker" starts neither`,
	"[Service]\nExecStart=etcd\nEnvironmentFile=/%m":  "specifier",
	"[Service]\nExecStart=etcd\nEnvironmentFile=/env": "can't be read",

	podWith("command: [sh, /start.sh]"):           "runs a shell script from a file",
	podWith("command: [sh, -o, xtrace, /s.sh]"):   "runs a shell script from a file",
	podWithScript("/start.sh"):                    "starts neither",
	podWithScript("etcd '" + secret):              "syntax error",
	podWithScript("etcd $(cat /flags)"):           "the list of the member's flags",
	podWithScript(". /env; etcd"):                 `the command "."`,
	podWithScript("[ -e /a ] && exec etcd; etcd"): "in several ways",
	podWithScript("if true; then exec etcd; fi"):  "under a condition",
	podWith("command: [etcd]\n    envFrom: [{}]"): "uses envFrom",
}

func TestRefused(t *testing.T) {
	for text, want := range refused {
		if _, err := parse(text); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), secret) {
			t.Errorf("%q: %v, want %q", text, err, want)
		}
	}
	if _, err := Read("/dev/zero"); err == nil || !strings.Contains(err.Error(), "too large") {
		t.Errorf("a file without an end: %v", err)
	}
}

func TestFind(t *testing.T) {
	root := t.TempDir()
	for _, step := range []struct {
		file, text string
		want       []string
	}{
		{"/etc/other", "", nil},
		{packagesFile, sample(t, "systemd/default"), []string{packagesFile}},
		{movedFile, "", []string{movedFile}},
		{KubeadmFile, "", []string{KubeadmFile}},
		{packagesFile, "ETCD_NAME=n1", []string{packagesFile, KubeadmFile}},
	} {
		write(t, root+step.file, step.text)
		if got := Find(root); !slices.EqualFunc(got, step.want, func(a, b string) bool { return a == root+b }) {
			t.Errorf("with %s: %q, want %q", step.file, got, step.want)
		}
	}
}

// FuzzParse checks that any file is refused, or gives settings that can be used.
func FuzzParse(f *testing.F) {
	for _, text := range slices.Concat(slices.Collect(maps.Keys(environments)), slices.Collect(maps.Keys(refused))) {
		f.Add([]byte(text))
	}
	for text := range nameless {
		f.Add([]byte(text))
	}
	for text := range services {
		f.Add([]byte("[Service]\n" + text))
	}
	f.Add([]byte(sample(f, "systemd/default")))
	f.Add([]byte(sample(f, "kubeadm/pods/cp1.yaml")))
	f.Fuzz(func(t *testing.T, text []byte) {
		m, err := parse(string(text))
		if err != nil {
			return
		}
		path, err := m.Path(m.DataDir)
		isRelative := err == nil && !filepath.IsAbs(path)
		if isRelative || isUnknown(m.Endpoint()) {
			t.Errorf("the data are in %q, and the member is at %q", path, m.Endpoint())
		}
	})
}

// FuzzQuotes checks that a value in quotes comes back, and leaves the next line alone.
func FuzzQuotes(f *testing.F) {
	f.Add("a \"b\" \\\n'$c' #")
	f.Fuzz(func(t *testing.T, value string) {
		if strings.Contains(value, "\r") || !utf8.ValidString(value) {
			return
		}
		got, err := parseEnvironment([]byte(`A="` + strings.NewReplacer(`\`, `\\`, `"`, `\"`).Replace(value) + "\"\nB=b"))
		if err != nil || !maps.Equal(got, map[string]string{"A": value, "B": "b"}) {
			t.Errorf("%q, %v", got, err)
		}
	})
}
