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

	"keelson.io/keelson/ctl/cli"
	"keelson.io/keelson/ctl/etcdwal"
	"keelson.io/keelson/ctl/fill"
	"keelson.io/keelson/datadir"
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
	needsRepair   bool // the files in the data directory have a fault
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
		Long: `Without flags, doctor checks the cluster at 127.0.0.1:2379. If it cannot connect, it uses the
settings of the member on this machine (see --settings).

With --endpoints, doctor checks that cluster. It compares the members' versions, revisions, data
hashes and clocks, and checks certificates, alarms, backups and learners. It also reports:
  - members that are sick or fail a linearizable read, and why
  - every error in a member's status, such as a full disk
  - members that are missing or are waiting to start, and a split brain
  - what fills the store, and objects that are rewritten in a loop
  - backups that are missing or have stopped, and a backup directory that is temporary or not shared
  - a member on this machine that still runs the old program after an upgrade
  - on a kubeadm node, different images in the ConfigMap kubeadm-config and the static Pod manifest
  - for etcd, how far back the WAL reaches, and which --max-wals would cover a day

With --data-dir, doctor checks this machine's disk sync latency, free space and permissions, and
the resource limits of the running member. If the member (keelson or etcd) is stopped, doctor reads
its store and WAL. If they are corrupt, it prints the restore command that loses the fewest writes.

Doctor changes nothing. To measure the disk, it writes at most 2.3 MB within two seconds to a
temporary file that disappears when doctor exits.

The exit code is 0 if doctor finds no errors (there may be warnings), 1 if it finds errors, and 2
if it could not check anything. See docs/troubleshooting.md.`,
		Example: `  # Check the cluster that this machine's member belongs to
  keelsonctl doctor

  # Check only this machine and its disk
  keelsonctl doctor --data-dir /var/lib/keelson/data

  # Check a cluster and this machine
  keelsonctl doctor --endpoints https://10.0.0.1:2379 --data-dir /var/lib/keelson/data`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			e, err := a.examine(cmd.Context(), datadir.New(dataDir, walDir))
			if err != nil {
				return cli.Trouble(err)
			}
			err = a.report(e)
			if err == nil && cmd.Context().Err() != nil {
				return cli.Trouble(errors.New("doctor was interrupted before it had compared the data of all members"))
			}
			return err
		},
	}
	f := cmd.Flags()
	f.SortFlags = false
	f.StringVar(&dataDir, "data-dir", "", "Data directory of a member on this machine.")
	f.StringVar(&walDir, "wal-dir", "", "Directory of the WAL, if the member runs with --wal-dir.")
	a.Connection.AddFlags(f)
	a.Connection.AddEndpoints(f)
	needs := a.Needs(cmd)
	needs.Member = func() bool { return !f.Changed(fill.DataDirFlag) || a.Connection.NamesEndpoints() }
	needs.FillFlags = fillDirectories
	needs.FillConnection = a.fillConnection
	needs.Compares = true
	return cmd
}

// fillDirectories fills the directories, if they have a member. Without one, there is still a cluster to examine.
func fillDirectories(f *fill.Filler) error {
	if !f.Given(fill.DataDirFlag) {
		dir, err := f.Member.Path(f.Member.DataDir)
		if err = cmp.Or(err, f.NeedWALDir()); err != nil {
			f.Warn(fmt.Sprintf("cannot determine the data directory from the settings in %s: %v. "+
				"Pass --data-dir to check this machine's files as well", f.Member.File, err))
			return nil
		}
		if _, err := os.Stat(filepath.Join(dir, "member")); err != nil {
			return nil
		}
	}
	return f.Directories()
}

// fillConnection fills --endpoints. With a data directory, there is something to examine even if they are not known.
func (a *app) fillConnection(f *fill.Filler) error {
	if f.Given(fill.DataDirFlag) {
		return a.Connection.FillEndpointsIfKnown(f)
	}
	return a.Connection.FillEndpoints(f)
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
		switch e.needsRepair = e.files(ctx, dir); {
		case e.needsRepair: // further advice would distract from the repair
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
	e.checkPrograms(dir)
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
	return nil, fmt.Errorf("%s is not the data directory of a member, because it has no subdirectory \"member\". "+
		"If the member is still waiting to start, run doctor with --endpoints to see why", dir.Data)
}

// report prints the result.
func (a *app) report(e *examination) error {
	errorsFound := slices.ContainsFunc(e.Findings, func(f finding) bool { return f.Level == levelError })
	if e.needsRepair && a.Output == cli.FormatTable {
		e.Findings = slices.DeleteFunc(e.Findings, distractsFromRepair)
	}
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

// distractsFromRepair is true of the checks that the machine has passed, and of the warning that no member runs.
func distractsFromRepair(f finding) bool {
	switch f.Check {
	case accessCheck, spaceCheck, syncCheck:
		return f.Level == levelOK
	}
	return f.Check == processCheck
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
