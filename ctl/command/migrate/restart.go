// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package migrate

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/pflag"

	"keelson.io/keelson/ctl/cli"
	"keelson.io/keelson/ctl/host"
	"keelson.io/keelson/datadir"
)

func (m *migration) addRestartFlags(f *pflag.FlagSet, kind datadir.Kind) {
	m.program.Kind = kind
	f.BoolVar(&m.restart, "restart", false, fmt.Sprintf("Stop this machine's member, and start %s in the same static Pod or "+
		"systemd unit.", kind))
	f.StringVar(&m.program.Image, "image", "", fmt.Sprintf("Image of %s for a static Pod. Requires --restart.", kind))
	f.StringVar(&m.program.Path, "program", "", fmt.Sprintf("Path of the %s binary for a systemd unit. Requires --restart. "+
		"Default: search PATH.", kind))
}

// swap replaces the server of this machine's member by the other one.
type swap struct {
	*migration
	node *host.Node
	job  *host.Job
	// upgrade says that the store is already keelson's, so that the member only gets another version, newer or older.
	upgrade bool
}

// runOnNode is run or undo with --restart.
func (m *migration) runOnNode(ctx context.Context, command string) error {
	if m.to != "" {
		return errors.New("--to cannot be combined with --restart, which converts the member in its own data directory. Omit --to")
	}
	node, err := host.Open(ctx, m.Env)
	if err != nil {
		return err
	}
	defer node.Close()
	node.DryRun = m.dryRun
	if m.from != "" && !node.Settings.HasDataDir(m.from) {
		return fmt.Errorf("--from does not match the settings in %s, where the data directory is %s. "+
			"Omit --from, or select the right member with --settings", node.Settings.File, node.Dir.Data)
	}
	if m.walDir != "" && m.walDir != node.Dir.WAL {
		return fmt.Errorf("--wal-dir does not match the settings in %s, where the WAL directory is %s. Omit --wal-dir",
			node.Settings.File, node.Dir.WAL)
	}
	s := &swap{migration: m, node: node}
	s.job = &host.Job{
		Name: strings.TrimSpace("migrate " + command + " --restart " + m.programFlag()), SameData: true,
		Check: s.check, Change: s.convert, Does: fmt.Sprintf("convert the store in %s for %s", node.Dir.Data, m.program.Kind),
		FailureAdvice: "Fix the cause, or roll back with 'keelsonctl migrate undo --restart'.",
	}
	if m.program.Kind == datadir.Keelson {
		found, _ := node.Dir.Inspect(ctx) // it tells the kind also beside an error, and the checks report a fault
		s.upgrade = found.Kind == datadir.Keelson
	}
	switch {
	case s.upgrade:
		s.job.Does = "check the store in " + node.Dir.Data
		s.job.FailureAdvice = "Fix the cause, run the command again with the previous version of keelson, " +
			"or roll back to etcd with 'keelsonctl migrate undo --restart'."
	case m.program.Kind == datadir.Etcd:
		s.job.FailureAdvice = "Fix the cause, or return to keelson with 'keelsonctl migrate run --restart'."
	}
	if !node.IsTakenOver() {
		s.job.Withdraw = func(ctx context.Context) error { return node.RecordTakeover(ctx, datadir.Etcd) }
	}
	result, err := node.Run(ctx, s.job)
	if err != nil {
		return err
	}
	if !m.dryRun {
		s.finish(ctx)
	}
	s.warnOfPackage()
	if m.Output != cli.FormatTable {
		return m.Print(result, cli.Table{})
	}
	return nil
}

func (m *migration) programFlag() string {
	switch {
	case m.program.Image != "":
		return "--image " + m.program.Image
	case m.program.Path != "":
		return "--program " + m.program.Path
	}
	return ""
}

func (s *swap) target() target { return target{kind: s.program.Kind, Dir: s.node.Dir} }

func (s *swap) source() *directory {
	return &directory{target: s.target(), etcdVersion: s.etcdVersion, tempDir: s.tempDir, logger: warnings(s.Env)}
}

// convert records a takeover first, and finish removes the record last, so no kill leaves keelson without it.
func (s *swap) convert(ctx context.Context) error {
	if s.program.Kind == datadir.Keelson {
		if err := s.node.RecordTakeover(ctx, datadir.Keelson); err != nil {
			return err
		}
	}
	return advise(errors.Join(s.source().migrate(ctx, s.target()), s.node.Dir.Own()))
}
