// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package s3auth

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"
	"unicode/utf16"

	"github.com/jonboulle/clockwork"
	"github.com/minio/minio-go/v7/pkg/credentials"
)

func TestMain(m *testing.M) {
	if err := os.Unsetenv("AWS_PROFILE"); err != nil {
		panic(err)
	}
	os.Exit(m.Run())
}

// write writes a file that can also be run.
func write(t *testing.T, name, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), name)
	if err := os.WriteFile(path, []byte(text), 0o700); err != nil {
		t.Fatal(err)
	}
	return path
}

func get(ctx context.Context, clock clockwork.Clock, path string) (credentials.Value, error) {
	keys, err := Load(ctx, clock, path)
	if err != nil {
		return credentials.Value{}, err
	}
	return keys.Get(ctx)
}

func inUTF16(order binary.AppendByteOrder, text string) string {
	var b []byte
	for _, unit := range utf16.Encode([]rune("\ufeff" + text)) {
		b = order.AppendUint16(b, unit)
	}
	return string(b)
}

// TestSpellings writes each secret in each way in which people save a credentials file.
func TestSpellings(t *testing.T) {
	const clean = "[default]\naws_access_key_id = id\naws_secret_access_key = SECRET\n"
	with := func(pairs ...string) string { return strings.NewReplacer(pairs...).Replace(clean) }
	forms := []string{
		clean, "\ufeff" + clean, strings.TrimSpace(clean), with("\n", "\r\n"), with("\n", "\r"), with("\n", " \t\n\n  "),
		with(" = ", "="), with(" = ", ": "), with(" = ", "\u00a0=\u00a0"), with("SECRET", `"SECRET"`), with("SECRET", "'SECRET'"),
		with("\n", " # a comment\n"), with("SECRET", `"SECRET" ; the "new" one`), "# keys\n; of today\n" + clean,
		with("[default]", "[ default ]"), with("[default]", "[profile default]"), with("aws_access", "AWS_ACCESS"),
		with("[default]\n", "", "aws_", "export aws_", " = ", "="),
		"[other]\naws_secret_access_key = no\n\ufeff" + clean + "s3 =\n  addressing_style = path\n[last]\naws_access_key_id = no\n",
	}
	for _, secret := range []string{"wJal/K7M+DE=", "pa#ss;word", "#first", ";first", "two words", `back\`, "`tick", "%(x)s", "a=b:c", "ü$HOME"} {
		files := []string{inUTF16(binary.LittleEndian, with("SECRET", secret)), inUTF16(binary.BigEndian, with("SECRET", secret))}
		for _, form := range forms {
			files = append(files, strings.Replace(form, "SECRET", secret, 1))
		}
		for _, file := range files {
			value, err := get(t.Context(), clockwork.NewRealClock(), write(t, "credentials", file))
			if err != nil || value.AccessKeyID != "id" || value.SecretAccessKey != secret {
				t.Errorf("%q gives %q and %q: %v", file, value.AccessKeyID, value.SecretAccessKey, err)
			}
		}
	}
}

func TestProfileAndVariables(t *testing.T) {
	t.Setenv("AWS_PROFILE", "backup")
	t.Setenv("AWS_ACCESS_KEY_ID", "id\r")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "a #b\n")
	t.Setenv("AWS_SESSION_TOKEN", "token")
	file := write(t, "credentials", "[default]\naws_access_key_id=no\n[profile backup]\naws_access_key_id=id\n"+
		"aws_secret_access_key='a #b'\naws_session_token=token\n")
	want := credentials.Value{AccessKeyID: "id", SecretAccessKey: "a #b", SessionToken: "token", SignerType: credentials.SignatureV4}
	for _, path := range []string{file, ""} {
		if value, err := get(t.Context(), clockwork.NewRealClock(), path); err != nil || value != want {
			t.Errorf("%q gives %+v: %v", path, value, err)
		}
	}
}

// TestFaults checks that an error names the cause, and shows no secret.
func TestFaults(t *testing.T) {
	t.Setenv("HOME", t.TempDir()) // it has no session of SSO
	helper := func(script string) string {
		return "[default]\ncredential_process = /bin/sh " + write(t, "helper", script) + " --token HUSH\n"
	}
	for file, want := range map[string]string{
		"[default]\naws_access_key_id = id\naws_secret_access_key HUSH\n":  "line 3 is not in the form",
		"[default]\naws_access_key_id = id\naws_secret_access_key HUSH=\n": "line 3 is not in the form",
		"[default\nHUSH": "line 1 is not in the form",
		"Access key ID,Secret access key\nid,HUSH\n": "line 1 is not in the form",
		"[default]\naws_secret_access_key = HUSH\n":  "set both",
		"[default]\nHUSH=\n":                         "set both",
		"[other]\naws_secret_access_key = HUSH\n":    "no keys under [default]",
		"":                               "no keys under [default]",
		strings.Repeat("HUSH", maxBytes): "is larger than",
		"[default]\nsso_role_name = r\nx = `HUSH\n":                                    "Run aws sso login",
		"credential_process = /no/such/helper HUSH":                                    "no such file",
		"credential_process = TOKEN=HUSH helper":                                       "does not begin with a program",
		`credential_process = helper "HUSH`:                                            "quote",
		helper("echo HUSH; echo HUSH >&2; exit 3"):                                     "exit status 3",
		helper("echo HUSH"):                                                            "did not print JSON",
		helper(`echo '{"SecretAccessKey":"HUSH"}'`):                                    "did not print JSON",
		helper("yes HUSH"):                                                             "printed more than",
		helper(`echo '{"AccessKeyId":"a","SecretAccessKey":"b","Expiration":"HUSH"}'`): "Expiration",
	} {
		_, err := get(t.Context(), clockwork.NewRealClock(), write(t, "credentials", file))
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "HUSH") {
			t.Errorf("%.100q: %v\nwant %s", file, err, want)
		}
	}
}

// TestHelper covers the ways to name a helper, and that it runs again only before its keys expire.
func TestHelper(t *testing.T) {
	clock := clockwork.NewFakeClock()
	for _, command := range []string{`%s`, `"%s"`, `"%s" 'a b' # comment`, `"/bin/sh '%s'"`} {
		helper := write(t, "my helper", fmt.Sprintf("#!/bin/sh\necho >>\"$0.runs\"\n"+
			`echo '{"Version":1,"AccessKeyId":"id","SecretAccessKey":"s","SessionToken":"t","Expiration":"%s"}'`,
			clock.Now().Add(time.Hour).Format(time.RFC3339)))
		keys, err := Load(t.Context(), clock, write(t, "credentials", "[default]\ncredential_process = "+fmt.Sprintf(command, helper)))
		if err != nil {
			t.Fatal(err)
		}
		for _, want := range []int{1, 1, 2} {
			value, err := keys.Get(t.Context())
			runs, unread := os.ReadFile(helper + ".runs")
			if err := errors.Join(err, unread); err != nil || value.SessionToken != "t" || len(runs) != want {
				t.Errorf("%s: %d runs, want %d, and %+v: %v", command, len(runs), want, value, err)
			}
			clock.Advance(25 * time.Minute)
		}
	}
}

func eventually(t *testing.T, what string, condition func() bool) {
	t.Helper()
	for deadline := time.Now().Add(time.Minute); !condition(); time.Sleep(5 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("%s: not within a minute", what)
		}
	}
}

// TestHelperHangs checks that the limit and the context end a helper, and its child too.
func TestHelperHangs(t *testing.T) {
	for _, want := range []error{errLate, context.Canceled} {
		helper := write(t, "helper", `trap '' TERM; sleep 600 & echo $! >"$0.pid"; wait`)
		file := write(t, "credentials", "credential_process = /bin/sh "+helper)
		clock := clockwork.NewFakeClock()
		done := make(chan error)
		ctx, cancel := context.WithCancel(t.Context())
		go func() {
			_, err := get(ctx, clock, file)
			done <- err
		}()
		child := 0
		eventually(t, "the helper runs", func() bool {
			text, _ := os.ReadFile(helper + ".pid") // it is not there yet
			child, _ = strconv.Atoi(strings.TrimSpace(string(text)))
			return child > 0
		})
		if errors.Is(want, errLate) {
			clock.Advance(Limit)
		} else {
			cancel()
		}
		if err := <-done; !errors.Is(err, want) {
			t.Errorf("%v, want %v", err, want)
		}
		cancel()
		eventually(t, "the helper's child ends", func() bool {
			stat, _ := os.ReadFile(fmt.Sprintf("/proc/%d/stat", child)) // an orphan may stay a zombie
			return syscall.Kill(child, 0) != nil || strings.Contains(string(stat), ") Z ")
		})
	}
}

// TestPipe reads a pipe that nobody writes, more often than reads may hang, and then one whose writer comes late.
func TestPipe(t *testing.T) {
	path := filepath.Join(t.TempDir(), "pipe")
	if err := syscall.Mkfifo(path, 0o600); err != nil {
		t.Fatal(err)
	}
	for range cap(reads) + 1 {
		clock := clockwork.NewFakeClock()
		go func() {
			if clock.BlockUntilContext(t.Context(), 2) == nil { // the limit, and the wait for a writer
				clock.Advance(Limit)
			}
		}()
		if _, err := Load(t.Context(), clock, path); !errors.Is(err, errLate) || !strings.Contains(err.Error(), path) {
			t.Fatal(err)
		}
	}
	eventually(t, "no read is left", func() bool { return len(reads) == 0 })
	written := make(chan error)
	go func() { written <- os.WriteFile(path, []byte("aws_access_key_id=id\naws_secret_access_key=s"), 0) }()
	_, err := Load(t.Context(), clockwork.NewRealClock(), path)
	if err := errors.Join(err, <-written); err != nil {
		t.Error(err)
	}
}

// FuzzProfile checks that no file causes a panic, or gets its text into an error.
func FuzzProfile(f *testing.F) {
	f.Add("[default]\ncredential_process = 'a b' \"c\" # d\n")
	f.Add(inUTF16(binary.LittleEndian, "a = b"))
	f.Fuzz(func(t *testing.T, file string) {
		p, err := parseProfile([]byte(file+"HUSH"), defaultProfile)
		if err == nil {
			err = new(Keys).use(p, "path", defaultProfile)
		}
		if err != nil && strings.Contains(err.Error(), "HUSH") {
			t.Error(err)
		}
	})
}
