// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package migrate

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/dustin/go-humanize"
	"github.com/spf13/cobra"
	"go.etcd.io/etcd/client/pkg/v3/fileutil"
	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"

	"keelson.io/keelson/ctl/cli"
	"keelson.io/keelson/ctl/fill"
	"keelson.io/keelson/ctl/host"
	"keelson.io/keelson/ctl/newcluster"
	"keelson.io/keelson/ctl/source"
	"keelson.io/keelson/datadir"
	"keelson.io/keelson/raftlog/disk"
	"keelson.io/keelson/sqlstore/boltfile"
)

// migration has the flags of a migrate command.
type migration struct {
	*cli.Env
	from, to         string
	walDir, toWALDir string
	etcdVersion      string
	tempDir          string
	dryRun           bool
	cluster          newcluster.Cluster
	limits           Limits // 0: the flag was not passed
	idle             time.Duration
	restart          bool
	program          host.Program
}

// origin is where a migration comes from.
type origin interface {
	// describe says what there is to migrate. It changes nothing.
	describe(ctx context.Context) (summary, error)
	// migrate makes the member at the target. A killed call can be repeated.
	migrate(ctx context.Context, to target) error
}

var errNoSource = errors.New("--from is missing. Pass the data directory of a stopped member")

// source returns what --from names.
func (m *migration) source() (origin, error) {
	file, isKine := strings.CutPrefix(m.from, kinePrefix)
	if isKine || isEndpoint(m.from) {
		if m.to == "" {
			return nil, errors.New("--to is missing. Pass an empty data directory for the new cluster")
		}
		if isKine {
			return &kineFile{path: file, cluster: m.cluster}, nil
		}
		return &liveCluster{Env: m.Env, endpoint: m.from, cluster: m.cluster, idle: m.idle}, nil
	}
	return &directory{
		target: parseTarget(m.from, m.walDir), rollsBack: m.target().kind == datadir.Etcd, etcdVersion: m.etcdVersion,
		tempDir: m.tempDir, logger: warnings(m.Env),
	}, nil
}

// warnings returns a logger that prints warnings, such as that of a torn end of the WAL.
func warnings(a *cli.Env) *zap.Logger {
	encoder := zapcore.NewConsoleEncoder(zapcore.EncoderConfig{MessageKey: "msg", LineEnding: zapcore.DefaultLineEnding})
	return zap.New(zapcore.NewCore(encoder, zapcore.AddSync(a.Err), zap.WarnLevel))
}

// target is a data directory and the server that it is for.
type target struct {
	kind datadir.Kind
	datadir.Dir
}

// target returns what --to names, and the source's directory without --to.
func (m *migration) target() target {
	if m.to == "" {
		return parseTarget(strings.TrimPrefix(m.from, etcdPrefix), m.walDir)
	}
	return parseTarget(m.to, m.toWALDir)
}

// etcdPrefix marks a directory as one for etcd.
const etcdPrefix = "etcd:"

func parseTarget(name, walDir string) target {
	path, isEtcd := strings.CutPrefix(name, etcdPrefix)
	t := target{kind: datadir.Keelson, Dir: datadir.New(path, walDir)}
	if isEtcd {
		t.kind = datadir.Etcd
	}
	return t
}

// String returns the target as the flags have it.
func (t target) String() string {
	if t.kind == datadir.Etcd {
		return etcdPrefix + t.Data
	}
	return t.Data
}

// subcommand says what a command of migrate does, and which flags it has.
type subcommand struct {
	use  string
	help help
	run  func(m *migration, ctx context.Context) error
	// to is the help of --to, if the command has the flag.
	to string
	// bootstraps says that the command takes all sources, some of which bootstrap a cluster.
	bootstraps bool
	// kine says that the command takes kine's file.
	kine bool
	// rollsBack says that the target may be etcd.
	rollsBack bool
	// writes says that the command may write to the target.
	writes bool
	// dry says that the command has --dry-run.
	dry bool
	// compares says that the exit code 1 means a difference.
	compares bool
	// starts is the server that --restart starts, if the command has the flag.
	starts datadir.Kind
}

var subcommands = []subcommand{
	{
		use: "plan", help: planHelp, run: (*migration).plan, to: newMember,
		bootstraps: true, kine: true, rollsBack: true,
	},
	{
		use: "run", help: runHelp, run: (*migration).run, to: newMember,
		bootstraps: true, kine: true, rollsBack: true, writes: true, dry: true, starts: datadir.Keelson,
	},
	{
		use: "verify", help: verifyHelp, run: (*migration).verify, to: copiedMember,
		kine: true, compares: true,
	},
	{
		use: "undo", help: undoHelp, run: (*migration).undo,
		rollsBack: true, writes: true, dry: true, starts: datadir.Etcd,
	},
	{
		use: "finish", help: finishHelp, run: (*migration).finish,
		dry: true,
	},
}

// NewCommand returns the command migrate.
func NewCommand(a *cli.Env) *cobra.Command {
	group := &cobra.Command{
		Use:     "migrate",
		Short:   migrateHelp.short,
		Long:    migrateHelp.long,
		Example: migrateHelp.example,
	}
	for _, command := range subcommands {
		group.AddCommand(command.build(&migration{Env: a}))
	}
	return group
}

func (command subcommand) build(m *migration) *cobra.Command {
	c := &cobra.Command{
		Use:     command.use,
		Short:   command.help.short,
		Long:    command.help.long,
		Example: command.help.example,
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if m.restart {
				return m.runOnNode(cmd.Context(), command.use)
			}
			if m.program.String() != "" {
				return errors.New("--image and --program only work with --restart. Add --restart, or omit these flags")
			}
			if err := m.checkFrom(command.use, command.bootstraps, command.kine); err != nil {
				return err
			}
			err := command.run(m, cmd.Context())
			if command.writes && !m.dryRun {
				err = errors.Join(err, m.target().Own())
			}
			return advise(err)
		},
	}
	needs := m.Needs(c)
	needs.Node = func() bool { return m.restart }
	needs.Compares = command.compares
	f := c.Flags()
	from := "Data directory of the member."
	switch {
	case command.bootstraps:
		from = "Data directory of a stopped member, kine:FILE, or the URL of a running member."
	case command.kine:
		from = "Data directory of a stopped member, or kine:FILE."
	case command.writes:
		from = "Data directory of a stopped member."
	}
	f.StringVar(&m.from, "from", "", from)
	f.StringVar(&m.walDir, "wal-dir", "", "Directory of the WAL, if the member runs with --wal-dir.")
	if command.to != "" {
		f.StringVar(&m.to, "to", "", command.to)
		f.StringVar(&m.toWALDir, "to-wal-dir", "", "Directory of the WAL of the member in --to, if that member runs with --wal-dir.")
	}
	if command.to != "" || command.rollsBack {
		source.AddTempDir(c, &m.tempDir)
	}
	if command.bootstraps || command.starts != "" {
		m.Connection.AddFlags(f)
		needs.FillConnection = m.fillConnection
	}
	if command.bootstraps {
		m.cluster.AddFlags(f)
		m.addLimitFlags(f)
		f.DurationVar(&m.idle, "idle", 10*time.Second, "The copy of a running cluster is complete when the cluster has had no write "+
			"for this long.")
	}
	if command.rollsBack {
		f.StringVar(&m.etcdVersion, "etcd-version", "", "Minor version of etcd to roll back to, such as 3.6. "+
			"Required unless --restart detects it, the store was just restored, or the cluster version is below 3.7.")
	}
	if command.dry {
		f.BoolVar(&m.dryRun, "dry-run", false, "Show what would happen, and change nothing.")
	}
	if command.starts != "" {
		m.addRestartFlags(f, command.starts)
	}
	return c
}

// fillConnection fills the files for TLS of the member that the command asks, if it asks one.
func (m *migration) fillConnection(f *fill.Filler) error {
	if m.restart {
		return m.Connection.FillTLS(f, f.Member.Endpoint())
	}
	return m.Connection.FillTLSIfURL(f, m.from)
}

// checkFrom refuses a --from that a command does not take.
func (m *migration) checkFrom(command string, takesURL, takesKine bool) error {
	if m.from == "" {
		return errNoSource
	}
	refusedURL := isEndpoint(m.from) && !takesURL
	refusedKine := strings.HasPrefix(m.from, kinePrefix) && !takesKine
	if refusedURL || refusedKine {
		err := fmt.Errorf("--from %s is not a directory. 'migrate %s' takes the data directory of a member that is stopped",
			m.from, command)
		if command == "verify" {
			return cli.ComparisonError(err)
		}
		return err
	}
	return nil
}

// advise adds what to do to the error of a directory in use.
func advise(err error) error {
	if errors.Is(err, disk.ErrHeld) || errors.Is(err, boltfile.ErrInUse) {
		return fmt.Errorf("%w. Stop the server that uses the data directory, or wait until the other keelsonctl command has finished", err)
	}
	return err
}

// plan prints what a migration would do.
func (m *migration) plan(ctx context.Context) error {
	from, err := m.source()
	if err != nil {
		return err
	}
	s, err := from.describe(ctx)
	if err != nil {
		return err
	}
	p, err := newPlan(s, m.target())
	if err != nil {
		return err
	}
	m.noteStaleFile(m.target())
	return errors.Join(m.Print(p, p.table()), p.checkSpace(), m.checkFit(s))
}

func (m *migration) run(ctx context.Context) error {
	if m.dryRun {
		return m.plan(ctx)
	}
	from, err := m.source()
	if err != nil {
		return err
	}
	if err := m.measureFit(ctx, from); err != nil {
		return err
	}
	to := m.target()
	m.noteStaleFile(to)
	err = from.migrate(ctx, to)
	if errors.Is(err, datadir.ErrNotEmpty) && m.isBootstrapped(ctx, from, to) {
		err = nil
	}
	if err != nil {
		return err
	}
	return m.report(ctx, to)
}

// noteStaleFile is for the scripts on a node that rely on etcd's file. It must come before the migration, because an
// init container may act on the missing file at the Pod's next start.
func (m *migration) noteStaleFile(to target) {
	if to.kind == datadir.Keelson && fileutil.Exist(to.Backend()) {
		m.Warn(fmt.Sprintf("keelson renames etcd's store %s as soon as it runs. A cron job that copies that file will fail, "+
			"and an init container that checks for it may remove the member from the cluster. "+
			"See docs/migrate.md#what-else-knows-etcd", to.Backend()))
	}
}

// isBootstrapped says whether an earlier run has bootstrapped the cluster at the target, perhaps killed just
// afterwards, and the source has no newer revision.
func (m *migration) isBootstrapped(ctx context.Context, from origin, to target) bool {
	s, err := from.describe(ctx)
	if err != nil || !s.Founds {
		return false
	}
	founding, err := m.cluster.FoundingFrom(ctx, s.ClusterID)
	if err != nil {
		return false
	}
	there, err := to.Inspect(ctx)
	if err != nil {
		return false
	}
	sameMember := there.Kind == to.kind && there.Identity == founding.Identity
	return sameMember && there.State.Revision == s.Revision
}

func (m *migration) undo(ctx context.Context) error {
	m.to = etcdPrefix + strings.TrimPrefix(m.from, etcdPrefix)
	m.toWALDir = m.walDir
	return m.run(ctx)
}

func (m *migration) finish(ctx context.Context) error {
	dir := m.target()
	finish := dir.Finish
	header := "FREED"
	if m.dryRun {
		finish = dir.CanFinish
		header = "WOULD BE FREED"
	}
	freed, err := finish(ctx)
	if err != nil {
		return err
	}
	result := struct {
		FreedBytes int64 `json:"freedBytes"`
	}{freed}
	return m.Print(result, cli.Table{Header: []string{header}, Rows: [][]string{{humanize.IBytes(uint64(freed))}}})
}

// report prints the member that a migration has made, and how a server can start on it.
func (m *migration) report(ctx context.Context, at target) error {
	s, err := (&directory{target: at, tempDir: m.tempDir}).describe(ctx)
	if err != nil {
		return err
	}
	if err := m.Print(s, cli.Table{Header: []string{"MEMBER", ""}, Rows: s.rows()}); err != nil {
		return err
	}
	if flags := s.Limits.Flags(); flags != nil {
		_, err = fmt.Fprintf(m.Err, "warning: with its default limits, %s rejects writes to this store. "+
			"Start it on %s with at least %s\n",
			at.kind, at.Data, strings.Join(flags, " "))
		return err
	}
	_, err = fmt.Fprintf(m.Err, "%s can start on %s now\n", at.kind, at.Data)
	return err
}
