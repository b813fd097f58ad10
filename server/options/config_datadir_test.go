// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package options

import (
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// TestEtcdsDefaultDir starts without --data-dir in a directory in which etcd has run.
func TestEtcdsDefaultDir(t *testing.T) {
	const (
		etcdsStore = "default.etcd/member/snap/db"
		takeOver   = "start keelson with --data-dir=default.etcd."
	)
	for name, test := range map[string]struct {
		files, args, environ string
		// want is empty if the member starts.
		want string
	}{
		"etcd's store":       {files: etcdsStore, want: takeOver},
		"only etcd's WAL":    {files: "default.etcd/member/wal/0.wal", want: takeOver},
		"after a takeover":   {files: "default.etcd/member/snap/keelson.db", want: takeOver},
		"an empty own one":   {files: etcdsStore + " default.keelson/member/snap/other", want: takeOver},
		"a WAL of its own":   {files: etcdsStore + " wal/0.wal", args: "--wal-dir=wal", want: takeOver},
		"an empty flag":      {files: etcdsStore, args: "--data-dir=", want: takeOver},
		"an empty variable":  {files: etcdsStore, environ: "ETCD_DATA_DIR=", want: takeOver},
		"a name":             {files: "n1.etcd/member/snap/db", environ: "ETCD_NAME=n1", want: "--data-dir=n1.etcd."},
		"an ignored flag":    {files: "n2.etcd/member/snap/db", args: "--config-file=n2.yaml --data-dir=d", want: `'data-dir: "n2.etcd"' to n2.yaml`},
		"nothing":            {},
		"no data of etcd":    {files: "default.etcd/member/snap/other"},
		"another name":       {files: etcdsStore, args: "--name=n1"},
		"its own data":       {files: etcdsStore + " default.keelson/member/snap/keelson.db"},
		"about to join":      {files: etcdsStore + " default.keelson/member/wal/0.wal"},
		"the flag for etcd":  {files: etcdsStore, args: "--data-dir=default.etcd"},
		"the flag for empty": {files: etcdsStore, args: "--data-dir=default.keelson"},
		"the variable":       {files: etcdsStore, environ: "ETCD_DATA_DIR=default.keelson"},
		"the key of a file":  {files: etcdsStore, args: "--config-file=dir.yaml"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Chdir(t.TempDir())
			create(t, "n2.yaml", "name: n2")
			create(t, "dir.yaml", "data-dir: default.keelson")
			for file := range strings.FieldsSeq(test.files) {
				create(t, file, "data")
			}
			_, err := Parse(strings.Fields(test.args), strings.Fields(test.environ), io.Discard)
			if test.want == "" {
				if err != nil {
					t.Fatal(err)
				}
				return
			}
			if err == nil || !strings.Contains(err.Error(), test.want) {
				t.Errorf("got %v, want %q", err, test.want)
			}
		})
	}
}

func create(t *testing.T, path, text string) {
	t.Helper()
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}
