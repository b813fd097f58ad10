// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package ctl

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"keelson.io/keelson/ctl/cli"
	"keelson.io/keelson/test/agekey"
	"keelson.io/keelson/test/harness"
)

const memberSettings = `ETCD_NAME=n1
ETCD_DATA_DIR=/data
ETCD_WAL_DIR=/wal
ETCD_INITIAL_ADVERTISE_PEER_URLS=https://n1:2380
ETCD_PEER_CERT_FILE=/peer.crt
ETCD_PEER_KEY_FILE=/peer.key
ETCD_SNAPSHOT_SCHEDULE=@daily
ETCD_SNAPSHOT_S3_ENDPOINT=https://s3.example
ETCD_SNAPSHOT_S3_BUCKET=backups
ETCD_SNAPSHOT_S3_FOLDER=/100%/
ETCD_SNAPSHOT_S3_CREDENTIALS_FILE=/keys
ETCD_SNAPSHOT_S3_SSE=AES256
AWS_PROFILE=member
`

// filled returns the arguments and flags that a command would run with on a machine, or its error. It runs none.
func filled(t *testing.T, machine, line string) (got, stderr string) {
	t.Helper()
	var said bytes.Buffer
	env := &cli.Env{Streams: cli.Streams{Err: &said}, Output: cli.FormatTable}
	root := newTree(env)
	cmd, _, err := root.Find(strings.Fields(line))
	if err != nil {
		t.Fatal(err)
	}
	cmd.Flags().SortFlags = true
	cmd.Args = cobra.ArbitraryArgs
	cmd.RunE = func(cmd *cobra.Command, words []string) error {
		cmd.Flags().VisitAll(func(f *pflag.Flag) {
			if f.Changed && f.Name != "settings" && !strings.Contains(line, "--"+f.Name) {
				words = append(words, f.Name+"="+f.Value.String())
			}
		})
		got = strings.Join(words, " ")
		return nil
	}
	installFill(root, env, machine)
	installPlugin(root, env)
	root.SetArgs(strings.Fields(line))
	if err := root.ExecuteContext(t.Context()); err != nil {
		got = "error: " + err.Error()
	}
	return got, said.String()
}

func writeBelow(t *testing.T, machine, name, text string) string {
	t.Helper()
	path := machine + name
	if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, []byte(text), 0o600)); err != nil {
		t.Fatal(err)
	}
	return path
}

// TestSettingsFill checks what each command takes from the settings, and when it takes them without being told.
func TestSettingsFill(t *testing.T) {
	for _, name := range []string{"AWS_PROFILE", "AWS_ACCESS_KEY_ID", "AWS_ACCESS_KEY", "ETCDCTL_ENDPOINTS"} {
		t.Setenv(name, "")
	}
	machine := t.TempDir()
	file := writeBelow(t, machine, "/etc/default/keelson", memberSettings)
	const (
		place = "s3://backups/100%25 "
		s3    = "s3-credentials-file=/keys s3-endpoint=https://s3.example"
		self  = "initial-advertise-peer-urls=[https://n1:2380] name=n1 "
	)
	for line, want := range map[string]string{
		"snapshot restore --at latest":                     place + "data-dir=/data " + self + s3 + " wal-dir=/wal",
		"snapshot restore --at latest --data-dir /other":   place + self + s3,
		"snapshot restore --at latest --name n2":           place + "data-dir=/data " + s3 + " wal-dir=/wal",
		"snapshot restore --at latest --clone":             place + s3,
		"snapshot restore --follow":                        place + s3,
		"snapshot restore s3://backups/other --at latest":  "s3://backups/other " + s3,
		"snapshot promote":                                 place + "data-dir=/data " + self + s3 + " wal-dir=/wal",
		"recover":                                          place + "data-dir=/data peer-cert-file=/peer.crt peer-key-file=/peer.key " + s3 + " wal-dir=/wal",
		"recover --peer-key-file k":                        place + "data-dir=/data " + s3 + " wal-dir=/wal",
		"snapshot ls --s3-role container":                  place + "s3-endpoint=https://s3.example",
		"snapshot ls s3://other":                           "s3://other",
		"snapshot ls s3://backups --s3-endpoint elsewhere": "s3://backups",
		"get pods --snapshot s3://backups/latest":          "pods " + s3,
		"snapshot restore":                                 "error: the point in time is missing. Pass --at, such as --at latest, or pass a snapshot as an argument",
	} {
		if got, said := filled(t, machine, line); got != want || said != "using the settings in "+file+"\n" {
			t.Errorf("%s:\n got %s\nwant %s\nand it says %q", line, got, want, said)
		}
	}
	if got := os.Getenv("AWS_PROFILE"); got != "member" {
		t.Errorf("the profile is %q", got)
	}
	for line, want := range map[string]string{
		"snapshot restore /backups --at latest":            "/backups",
		"snapshot ls s3://backups --s3-credentials-file k": "s3://backups",
		"snapshot promote --data-dir /data":                "",
		"recover --data-dir /data":                         "",
		"get pods --data-dir /data":                        "pods",
		"migrate run --from /old --settings " + file:       "",
		"get pods --settings " + file:                      "pods endpoints=[http://localhost:2379]",
		"snapshot save s3://backups --settings " + file:    "s3://backups endpoints=[http://localhost:2379] " + s3 + " s3-sse=AES256",
		"recover --settings=":                              "error: --settings is empty. Pass a file, or omit the flag",
	} {
		if got, said := filled(t, machine, line); got != want || said != "" {
			t.Errorf("%s:\n got %s\nwant %s\nand it says %q", line, got, want, said)
		}
	}
}

// TestSaveTakesRecipients checks that the member's recipients count in every backup location, and also if the command
// needs the settings for nothing else.
func TestSaveTakesRecipients(t *testing.T) {
	t.Setenv("AWS_ACCESS_KEY_ID", "key")
	key, err := agekey.Generate()
	if err != nil {
		t.Fatal(err)
	}
	public := key.Recipient().String()
	member := harness.Start(t, harness.Keelson, harness.Options{})
	machine := t.TempDir()
	writeBelow(t, machine, "/etc/default/keelson", memberSettings+"ETCD_SNAPSHOT_ENCRYPT_TO="+public)
	for arguments, want := range map[string]string{
		"/backups":                    "/backups encrypt-to=[" + public + "]",
		"s3://other":                  "s3://other encrypt-to=[" + public + "]",
		"/backups --encrypt-to other": "/backups",
		"/backups --unencrypted":      "/backups",
	} {
		if got, _ := filled(t, machine, "snapshot save "+arguments+" --endpoints "+member.Endpoint()); got != want {
			t.Errorf("%s:\n got %s\nwant %s", arguments, got, want)
		}
	}
}

// TestEveryCommandTakesSettings fills each command from settings that have a value for every flag. It fails if a
// command has a group of flags and does not declare it, and panics if the name of a filled flag is wrong.
func TestEveryCommandTakesSettings(t *testing.T) {
	for _, name := range []string{"AWS_PROFILE", "AWS_ACCESS_KEY_ID", "AWS_ACCESS_KEY", "ETCDCTL_ENDPOINTS"} {
		t.Setenv(name, "")
	}
	machine := t.TempDir()
	authority := harness.NewAuthority(t, "ca")
	pair := authority.Issue(harness.Leaf{Hosts: []string{"127.0.0.1"}})
	text := memberSettings + "ETCD_LISTEN_CLIENT_URLS=https://127.0.0.1:7\n"
	text += "ETCD_CERT_FILE=" + pair.CertFile + "\nETCD_KEY_FILE=" + pair.KeyFile
	files := []string{"TRUSTED_CA_FILE", "PEER_TRUSTED_CA_FILE", "SNAPSHOT_S3_CA_FILE", "SNAPSHOT_ENCRYPT_TO", "SNAPSHOT_RESTORE_IDENTITY"}
	for _, name := range files {
		text += "\nETCD_" + name + "=" + authority.File()
	}
	file := writeBelow(t, machine, "/settings", text)
	// These commands connect only to a server that their command line names.
	const server = "https://127.0.0.1:7"
	servers := map[string]string{
		"node join": server, "snapshot restore": "--above " + server,
		"migrate plan": "--from " + server, "migrate run": "--from " + server, "migrate undo": "--restart",
	}
	flags := []string{"cacert", "cert", "key", "s3-endpoint", "s3-ca-file", "identity", "encrypt-to", "peer-trusted-ca-file"}
	root := newRoot(cli.Streams{}, false)
	for _, cmd := range leaves(root) {
		name := cli.Subcommand(cmd)
		line := name + " " + servers[name] + " s3://backups/a --settings " + file
		got, _ := filled(t, machine, line)
		if strings.HasPrefix(got, "error:") {
			t.Errorf("%s: %s", name, got)
		}
		for _, flag := range flags {
			if cmd.Flag(flag) != nil && !strings.Contains(got, " "+flag+"=") {
				t.Errorf("%s does not take --%s from the settings: %s", name, flag, got)
			}
		}
	}
}

func TestSettingsAreNotGuessed(t *testing.T) {
	machine := t.TempDir()
	for _, step := range []struct{ file, want string }{
		{"/etc/other", "no settings of a member were found"},
		{"/etc/default/keelson", "contain no backup location"},
		{"/etc/kubernetes/etcd.yaml", "has settings for more than one member"},
	} {
		writeBelow(t, machine, step.file, "ETCD_NAME=n1")
		if got, _ := filled(t, machine, "snapshot ls"); !strings.Contains(got, step.want) {
			t.Errorf("with %s: %s, want %q", step.file, got, step.want)
		}
	}
}

// TestSettingsThatCommandsNeed gives settings of which some can't be used. Only a command that needs those fails.
func TestSettingsThatCommandsNeed(t *testing.T) {
	for _, name := range []string{"AWS_ACCESS_KEY_ID", "AWS_ACCESS_KEY", "ETCDCTL_ENDPOINTS"} {
		t.Setenv(name, "")
	}
	const (
		restore = "snapshot restore /backups --at latest"
		bucket  = "ETCD_SNAPSHOT_S3_BUCKET=backups\n"
		secure  = "ETCD_LISTEN_CLIENT_URLS=https://127.0.0.1:7\n"
	)
	for _, test := range []struct{ text, line, want string }{
		{"ETCD_NAME=n1", restore, "error: cannot determine --data-dir"},
		{"ETCD_DATA_DIR=/data", restore, "error: cannot determine --name"},
		{"ETCD_DATA_DIR=/data\nETCD_INITIAL_ADVERTISE_PEER_URLS=http://n1:7", restore + " --name n1", "/backups data-dir=/data initial-advertise-peer-urls=[http://n1:7]"},
		{"name: n1\ndata-dir: /data\ninitial-advertise-peer-urls: n1", restore, "error: cannot determine --initial-advertise-peer-urls"},
		{"name: n1\ndata-dir: /data\nwal-dir: [a]", restore, "error: cannot determine --wal-dir"},
		{"name: n1\ndata-dir: /data\nmax-wals: many\nlisten-client-urls: nowhere", restore, "/backups data-dir=/data"},
		{"listen-client-urls: nowhere", "get pods", "error: cannot determine --endpoints"},
		{"listen-client-urls: nowhere", "get pods --endpoints http://127.0.0.1:7", "pods"},
		{secure, "get pods", "pods endpoints=[https://127.0.0.1:7]"},
		{secure + "ETCD_TRUSTED_CA_FILE=/dev/zero", "get pods", "error: cannot determine --cacert"},
		{bucket, "snapshot ls", "error: cannot determine --s3-endpoint"},
		{bucket + "export ETCD_SNAPSHOT_S3_FOLDER=a", "snapshot ls", "error: cannot determine the backup location"},
		{bucket + "ETCD_SNAPSHOT_S3_CREDENTIALS_FILE=/dev/zero", "snapshot ls --s3-endpoint=", "error: cannot determine --s3-credentials-file"},
	} {
		machine := t.TempDir()
		got, _ := filled(t, machine, test.line+" --settings "+writeBelow(t, machine, "/settings", test.text))
		if problem, _, _ := strings.Cut(got, " from the settings in "); problem != test.want {
			t.Errorf("%s with %q:\n got %s\nwant %s", test.line, test.text, got, test.want)
		}
	}
	machine := t.TempDir()
	file := writeBelow(t, machine, "/settings", "# a \\\nETCD_NAME=n1")
	if got, said := filled(t, machine, "get pods --settings "+file); !strings.HasPrefix(got, "pods") || !strings.Contains(said, "line 2: systemd before version 254") {
		t.Errorf("%s, and it says %q", got, said)
	}
}
