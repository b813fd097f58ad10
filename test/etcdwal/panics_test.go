// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package etcdwal

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"keelson.io/keelson/test/harness"
)

// TestErrorIndex provokes each message of "etcd does not start" in docs/troubleshooting.md, and then repairs the
// member.
func TestErrorIndex(t *testing.T) {
	t.Parallel()
	root, err := harness.Root()
	check(t, err)
	manual, err := os.ReadFile(filepath.Join(root, "docs/troubleshooting.md"))
	check(t, err)
	const page = 4096
	// Each has the words of its row.
	corruptions := map[string]func([]byte) []byte{
		"is missing":          func([]byte) []byte { return nil },
		"has lost its first":  func(db []byte) []byte { return append(make([]byte, 2*page), db[2*page:]...) },
		"has pages with zero": func(db []byte) []byte { return append(db[:2*page:2*page], make([]byte, len(db))...) },
		"has pages that do":   func(db []byte) []byte { return bytes.ReplaceAll(db, []byte("\x00\x00\x28_"), []byte("\x00\x01\x28_")) },
		"is cut off":          func(db []byte) []byte { return db[:10*page] },
	}
	programs := map[harness.Kind]harness.Binary{harness.Etcd: harness.EtcdServer, harness.Etcd36: harness.Etcd36Server, harness.Etcd35: harness.Etcd35Server}
	for kind, program := range programs {
		t.Run(kind.String(), func(t *testing.T) {
			t.Parallel()
			const writes = 120
			e := startEtcdOf(t, kind, "--snapshot-count=50")
			e.save("night.db")
			for i := range writes {
				e.put(fmt.Sprint(i), strings.Repeat("-", 1000))
			}
			e.Stop()
			path := e.path("data/member/snap/db")
			db, err := os.ReadFile(path)
			check(t, err)
			for row, corrupt := range corruptions {
				check(t, os.WriteFile(path, corrupt(db), 0o600))
				ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
				output, _ := exec.CommandContext(ctx, harness.Build(t, program), e.Flags()...).CombinedOutput()
				cancel()
				messages := regexp.MustCompile("(?m)^\\| `(.*)` \\| " + row).FindSubmatch(manual)
				if messages == nil {
					t.Fatalf("the manual has no row for a file that %s", row)
				}
				for _, part := range regexp.MustCompile("`, `|\\.\\.\\.").Split(string(messages[1]), -1) {
					if !bytes.Contains(output, []byte(part)) {
						t.Errorf("etcd does not say %q:\n%s", part, regexp.MustCompile(`(?m)^(panic|fatal).*`).Find(output))
					}
				}
			}
			e.run("snapshot restore night.db --etcd-wal data --data-dir new", 0)
			got, err := e.giveBack(kind, "new").Get(t.Context(), configMaps, clientv3.WithPrefix())
			check(t, err)
			if got.Count != writes {
				t.Errorf("the restored etcd has %d of %d writes", got.Count, writes)
			}
		})
	}
}
