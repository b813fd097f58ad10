// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package ui

import (
	"math/rand/v2"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"keelson.io/keelson/ctl/cli"
	"keelson.io/keelson/ctl/source"
	"keelson.io/keelson/internal/cmdline"
)

func TestShellReadsQuotedWords(t *testing.T) {
	bash, err := exec.LookPath("bash")
	if err != nil {
		t.Skip("there is no bash in PATH")
	}
	parts := []string{"a", "7", "-", "=", " ", "'", `"`, `\`, "$x", "`", "!", "*", "~", "#", ";", "{a,b}", "\n", "\x1b", "\xff", "ü", "\u202e"}
	random := rand.New(rand.NewPCG(1, 2))
	words := make([]string, 2000)
	line := `printf '%s\0'`
	for i := range words {
		for range random.IntN(6) {
			words[i] += parts[random.IntN(len(parts))]
		}
		line += " " + cmdline.Quote(words[i])
		if shown := visible(words[i]); original(shown) != words[i] || !printable(shown) {
			t.Errorf("%q is shown as %q, which stands for %q", words[i], shown, original(shown))
		}
	}
	out, err := exec.Command(bash, "-c", line).Output()
	if err != nil || !printable(line) {
		t.Fatalf("error %v; the line is printable: %v", err, printable(line))
	}
	got := strings.Split(string(out), "\x00")
	for i, word := range words {
		if got[i] != word {
			t.Fatalf("bash reads %s as %q, want %q", cmdline.Quote(word), got[i], word)
		}
	}
}

func TestCommandsRepeatTheSourceWithoutPasswords(t *testing.T) {
	dir := t.TempDir()
	t.Chdir(dir)
	t.Setenv("ETCDCTL_CACERT", "ca.crt")
	a := &cli.Env{}
	cmd := NewCommand(a)
	args := "--endpoints a:1,b:2 --user me:hunter2 --password hunter3 --prefix /k8s --since -1h --port 1 -n shop --identity a --identity b"
	if err := cmd.ParseFlags(strings.Fields(args)); err != nil {
		t.Fatal(err)
	}
	if err := a.Connection.ReadEnvironment(); err != nil {
		t.Fatal(err)
	}
	c := newCommandBuilder(a, cmd.Flags(), source.Opened{}).forUndo("", planRequest{ids: []int64{7}})
	got := strings.Fields(c.Line)
	slices.Sort(got[4:])
	want := "keelsonctl undo 7 -A --cacert=" + dir + "/ca.crt --endpoints=a:1,b:2 --identity=" + dir + "/a --identity=" + dir +
		"/b --prefix=/k8s --user=me"
	if strings.Join(got, " ") != want || !strings.Contains(c.Note, "ETCDCTL_PASSWORD") {
		t.Errorf("got %+v, want %s", c, want)
	}
}

func TestCommandsForABackupNeedAMember(t *testing.T) {
	for kind, flag := range map[source.Kind]string{
		source.SnapshotFile: "", source.Location: " --fallback=/backups", source.EtcdWAL: " --snapshot=/backups",
	} {
		from := source.Opened{Kind: kind, Name: "/backups", HasWALArchive: kind != source.SnapshotFile}
		b := newCommandBuilder(&cli.Env{}, NewCommand(&cli.Env{}).Flags(), from)
		c := b.forUndo("", planRequest{ids: []int64{7}})
		if c.Line != "keelsonctl undo 7 -A"+flag || c.Plan != "" || c.Note != needsMember {
			t.Errorf("the source of the kind %d gives %+v", kind, c)
		}
		if got := b.forStart(sample(), 7).Line; got != "keelsonctl serve --at rev:6 --snapshot=/backups" {
			t.Errorf("the source of the kind %d gives %s", kind, got)
		}
	}
}

func TestServeIsOfferedForTheStartOfAPeriod(t *testing.T) {
	all := sample()
	if got := viewOf(t, all, "axis=revision").Serve; got != nil {
		t.Errorf("without a period: got %+v", got)
	}
	// The filter hides the first write of the period.
	if got := viewOf(t, all, "axis=revision&from=4&to=7&operation=delete").Serve; got == nil || got.Line != "keelsonctl serve --at rev:3" {
		t.Errorf("got %+v", got)
	}
}
