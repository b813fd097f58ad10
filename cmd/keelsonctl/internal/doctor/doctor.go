// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package doctor

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/dustin/go-humanize/english"
	"github.com/spf13/cobra"

	"keelson.io/keelson/cmd/datadir"
	"keelson.io/keelson/cmd/keelsonctl/internal/cli"
	"keelson.io/keelson/cmd/keelsonctl/internal/etcdwal"
)

// level says how bad a finding is.
type level string

const (
	levelOK      level = "ok"
	levelWarning level = "warning"
	levelError   level = "error"
)

// severity orders levels. The worst is last, next to the prompt.
var severity = []level{levelOK, levelWarning, levelError}

// finding is what a check has found.
type finding struct {
	Level level `json:"level"`
	// Check is the name of the check, such as "certificate". Of is the member, the file or the directory.
	Check string `json:"check"`
	Of    string `json:"of,omitempty"`
	Text  string `json:"text"`
	Do    string `json:"do,omitempty"` // what to do about it
}

// examination is the result of doctor.
type examination struct {
	Members  []*probedMember `json:"members,omitempty"`
	Findings []finding       `json:"findings"`

	reachedHashes bool // all other checks are done, so an interrupt leaves their findings valid
}

func (e *examination) add(found ...finding) { e.Findings = append(e.Findings, found...) }

// app has the steps of the command.
type app struct{ *cli.Env }

// NewCommand returns the command doctor.
func NewCommand(env *cli.Env) *cobra.Command {
	a := &app{env}
	dataDir, walDir := "", ""
	cmd := &cobra.Command{
		Use:   "doctor",
		Short: "Diagnose a cluster and this machine, and say what to do",
		Long: `With --endpoints, doctor compares all members of the cluster: versions, revisions, hashes of the
data, clocks, certificates, alarms, backups, and the progress of learners. It also reports:
  - backups that are missing or have ended, and a backup directory that is temporary or not shared
  - on a node of kubeadm, a ConfigMap kubeadm-config with another image than the manifest
  - a member that is sick or fails a linearizable read, and why
  - every error in a member's status, such as a full disk
  - who fills the store, and objects that are rewritten in a loop
  - why a member waits at its start, missing members, and a split brain
  - how far back the WAL of an etcd reaches, and which --max-wals would cover a day

With --data-dir, it examines the machine that it runs on: how fast the disk syncs writes, free
space, permissions, and the limits of the member that runs on the directory. Of a stopped keelson
or etcd, it reads the store and the WAL, and names the restore that loses least if they are corrupt.

Without either, it examines the cluster at 127.0.0.1:2379. If that fails, it takes the settings of
this machine's member: see --settings.

Doctor changes nothing. To measure the disk, it writes at most 2.3 MB within two seconds to a file
without a name, which vanishes with the process.

The exit code is 0 if there are at most warnings, 1 if there are errors, and 2 if doctor could not
examine anything. See docs/troubleshooting.md.`,
		Example: `  # Examine the cluster of this machine's member
  keelsonctl doctor

  # Examine only this machine and its disk
  keelsonctl doctor --data-dir /var/lib/keelson/data

  # Examine a cluster and this machine
  keelsonctl doctor --endpoints https://10.0.0.1:2379 --data-dir /var/lib/keelson/data`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			e, err := a.examine(cmd.Context(), datadir.New(dataDir, walDir))
			if err != nil {
				return cli.Trouble(err)
			}
			err = a.report(e)
			if err == nil && cmd.Context().Err() != nil {
				return cli.Trouble(errors.New("interrupted before all data were compared"))
			}
			return err
		},
	}
	f := cmd.Flags()
	f.SortFlags = false
	f.StringVar(&dataDir, "data-dir", "", "Data directory of a member on this machine.")
	f.StringVar(&walDir, "wal-dir", "", "Directory of the WAL, if the member has --wal-dir.")
	a.Connection.AddFlags(f)
	a.Connection.AddEndpoints(f)
	return cmd
}

// examine examines the data directory and the cluster, as far as they are named.
func (a *app) examine(ctx context.Context, dir datadir.Dir) (*examination, error) {
	e := &examination{}
	if err := a.Connection.ReadEnvironment(); err != nil {
		return nil, err
	}
	if dir.Data != "" {
		if _, err := os.Stat(dir.Data); err != nil {
			return nil, err
		}
		if _, err := os.Stat(filepath.Join(dir.Data, "member")); errors.Is(err, fs.ErrNotExist) {
			return a.examineWithoutData(ctx, dir)
		}
		e.machine(ctx, dir)
		switch hasFault := e.files(ctx, dir); {
		case hasFault: // further advice would distract from the repair
		case isEtcds(ctx, dir):
			e.add(examineEtcdWAL(ctx, func() (*etcdwal.WAL, error) { return etcdwal.Open(dir.WAL) }))
		case !a.Connection.NamesEndpoints():
			e.spareIn(ctx, dir)
		}
	}
	if dir.Data == "" || a.Connection.NamesEndpoints() {
		if err := a.examineCluster(ctx, e, dir); err != nil && dir.Data == "" {
			return nil, err
		} else if err != nil {
			e.add(finding{Level: levelError, Check: "cluster", Text: err.Error()})
		}
	}
	if err := ctx.Err(); err != nil && !e.reachedHashes {
		return nil, err
	}
	e.dropFalseOKs()
	slices.SortStableFunc(e.Findings, func(a, b finding) int {
		return cmp.Compare(slices.Index(severity, a.Level), slices.Index(severity, b.Level))
	})
	return e, nil
}

// examineWithoutData is for a directory without a member's files. A member that waits has written none yet.
func (a *app) examineWithoutData(ctx context.Context, dir datadir.Dir) (*examination, error) {
	if a.Connection.NamesEndpoints() {
		e, err := a.examine(ctx, datadir.Dir{})
		if err == nil && slices.ContainsFunc(e.Findings, func(f finding) bool { return f.Check == startCheck }) {
			return e, nil
		}
	}
	return nil, fmt.Errorf("%s is not the data directory of a member: it has no folder named member. "+
		"If its member waits at its start, doctor --endpoints says why", dir.Data)
}

// report prints the result.
func (a *app) report(e *examination) error {
	errorsFound := slices.ContainsFunc(e.Findings, func(f finding) bool { return f.Level == levelError })
	if a.Output != cli.FormatTable {
		if err := a.Print(e, cli.Table{}); err != nil {
			return err
		}
	} else if _, err := fmt.Fprint(a.Out, e.text(a.Width())); err != nil {
		return err
	}
	if errorsFound {
		return cli.ErrFindings
	}
	return nil
}

// text returns the result for people, in lines of at most width columns.
func (e *examination) text(width int) string {
	var b strings.Builder
	compareMembers(&b, e.Members, width)
	counts := map[level]int{}
	for _, f := range e.Findings {
		counts[f.Level]++
	}
	const indent = len(levelWarning) + 2
	for _, f := range e.merged() {
		text := strings.TrimSpace(f.Check+" "+f.Of) + ": " + f.Text
		for i, line := range cli.Wrap(cli.Printable(text), width-indent) {
			margin := ""
			if i == 0 {
				margin = string(f.Level)
			}
			fmt.Fprintf(&b, "%-*s%s\n", indent, margin, line)
		}
		for _, line := range wrapAdvice(f.Do, width-indent-2) {
			fmt.Fprintf(&b, "%*s%s\n", indent+2, "", line)
		}
	}
	fmt.Fprintf(&b, "\n%s, %s\n", english.Plural(counts[levelError], "error", ""), english.Plural(counts[levelWarning], "warning", ""))
	return b.String()
}

// wrapAdvice keeps an indented command on one line, so that it can be copied.
func wrapAdvice(advice string, width int) (lines []string) {
	for line := range strings.SplitSeq(advice, "\n") {
		if line = cli.Printable(line); strings.HasPrefix(line, "  keelsonctl ") {
			lines = append(lines, line)
		} else {
			lines = append(lines, cli.Wrap(line, width)...)
		}
	}
	return lines
}

// merged returns the findings. Those that say the same about several members have become one.
func (e *examination) merged() []finding {
	var all []finding
	for _, f := range e.Findings {
		same := func(other finding) bool {
			return f.Level == other.Level && f.Check == other.Check && f.Text == other.Text && f.Do == other.Do
		}
		if i := slices.IndexFunc(all, same); i >= 0 {
			all[i].Of += ", " + f.Of
		} else {
			all = append(all, f)
		}
	}
	return all
}
