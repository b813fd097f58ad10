// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package options

import (
	"context"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"filippo.io/age"
	"github.com/jonboulle/clockwork"

	"keelson.io/keelson/test/agekey"
)

func TestEncryptionSettings(t *testing.T) {
	var keys [2]*age.X25519Identity
	for i := range keys {
		var err error
		if keys[i], err = agekey.Generate(); err != nil {
			t.Fatal(err)
		}
	}
	first := keys[0].Recipient().String()
	second := keys[1].Recipient().String()
	private := keys[0].String()
	write := func(text string) string {
		path := filepath.Join(t.TempDir(), "file")
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
	const scheduled = "--snapshot-schedule=@daily --snapshot-dir=d"
	const to = " --snapshot-encrypt-to="
	config := func(list string) string {
		return "--config-file=" + write("snapshot-schedule: '@daily'\nsnapshot-dir: d\nsnapshot-encrypt-to: "+list)
	}
	for _, args := range []string{
		scheduled + to + first + "," + second, scheduled + to + first + to + write(second), config("[" + first + ", " + second + "]"),
	} {
		c, err := parse(strings.Fields(args), io.Discard)
		if err != nil {
			t.Fatalf("%s: %v", args, err)
		}
		if got, err := c.Snapshots.Location.Recipients(context.Background(), clockwork.NewRealClock()); err != nil || len(got) != 2 {
			t.Errorf("%s: %v, %v", args, got, err)
		}
	}
	for args, want := range map[string]string{
		scheduled + to + private:               "private key",
		scheduled + to + write(private):        "private key",
		config(private):                        "private key",
		scheduled + to + first + " " + private: "not a valid flag",
		scheduled + to + first[:50]:            "truncated",
		scheduled + to + "/no/such/file":       "/no/such/file",
		to + private:                           "needs --snapshot-schedule",
	} {
		if _, err := parse(strings.Fields(args), io.Discard); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), private[20:30]) {
			t.Errorf("want %q: %v", want, err)
		}
	}
}
