// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package ui

import (
	"math/rand/v2"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"keelson.io/keelson/ctl/cli"
	"keelson.io/keelson/ctl/history"
	"keelson.io/keelson/ctl/source"
	"keelson.io/keelson/ctl/versions"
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
	c := newCommandBuilder("keelsonctl", cmd.Flags(), nil).build(draft{verb: undelete, scope: scopeOf(&write{resource: "ns", name: "shop"})})[0]
	got := strings.Fields(c.Line)
	slices.Sort(got[3:])
	want := "keelsonctl undelete ns/shop --cacert=" + dir + "/ca.crt --endpoints=a:1,b:2 --identity=" + dir + "/a --identity=" + dir +
		"/b --prefix=/k8s --user=me"
	if strings.Join(got, " ") != want || !strings.Contains(c.Note, "ETCDCTL_PASSWORD") {
		t.Errorf("got %+v, want %s", c, want)
	}
}

func TestOnlyUndeleteReadsASnapshot(t *testing.T) {
	cmd := NewCommand(&cli.Env{})
	if err := cmd.ParseFlags([]string{"--snapshot", "s3://backups/latest"}); err != nil {
		t.Fatal(err)
	}
	got := sample().view(choice{byRevision: true, period: span{5, 7}}, newCommandBuilder("keelsonctl", cmd.Flags(), nil)).Commands
	if len(got) != 2 || got[0].Line != "keelsonctl revert pods/web -n shop --to rev:4 --until rev:6" || !strings.Contains(got[0].Note, "running member") ||
		got[1].Line != "keelsonctl undelete pods/web -n shop --since rev:4 --until rev:6 --snapshot=s3://backups/latest" {
		t.Errorf("got %+v", got)
	}
}

func TestRevertTakesAWALArchiveAsFallback(t *testing.T) {
	o := &history.Reader{}
	cmd := &cobra.Command{}
	o.AddFlags(&cli.Env{}, cmd)
	if err := cmd.ParseFlags([]string{"--snapshot", "/backups"}); err != nil {
		t.Fatal(err)
	}
	o.From = source.Opened{Kind: source.Location, Name: "/backups", HasWALArchive: true}
	s := newReader(t.Context(), &cli.Env{}, o, cmd.Flags(), versions.Moment{}).builder
	got := linesOf(script("update shop secrets/a", "delete shop secrets/b").view(choice{period: span{11, 13}}, s).Commands)
	want := "revert secrets a b -n shop --to rev:10 --until rev:12 --fallback=/backups; " +
		"undelete secrets/b -n shop --since rev:10 --until rev:12 --snapshot=/backups"
	if got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestCommandsOfAPeriod(t *testing.T) {
	all := sample()
	for query, want := range map[string]string{
		"":                                "",
		"from=100&to=200":                 "",
		"from=3&to=5":                     "revert pods/web -n shop --to rev:2 --until rev:4",
		"from=2&to=9&namespace=shop":      "revert pods/web -n shop --to rev:2 --until rev:8",
		"from=4&to=7":                     "revert pods/web -n shop --to rev:3 --until rev:6; undelete pods/web -n shop --since rev:3 --until rev:6",
		"from=2&to=9&resource=-odd":       "revert --to rev:7 --until rev:8 -- -odd/one",
		"manager=hpa":                     "revert pods/web -n shop --by hpa --since rev:3",
		"manager=(unknown)":               "",
		"manager=(deletion)&from=6&to=7":  "undelete pods/web -n shop --since rev:5 --until rev:6",
		`manager="nul\x00"&resource=-odd`: "",
		"from=2&to=3&resource=namespaces&namespace=attic": "revert namespaces/attic --to rev:1 --until rev:2",
	} {
		if got := linesOf(viewOf(t, all, "axis=revision&"+query).Commands); got != want {
			t.Errorf("%s: got %q, want %q", query, got, want)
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

func linesOf(commands []command) string {
	var lines []string
	for _, c := range commands {
		if c.Line != "" {
			lines = append(lines, strings.TrimPrefix(c.Line, "keelsonctl "))
		}
	}
	return strings.Join(lines, "; ")
}
