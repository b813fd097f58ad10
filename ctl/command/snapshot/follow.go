// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package snapshot

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"time"

	"github.com/jonboulle/clockwork"
	"github.com/spf13/cobra"

	"keelson.io/keelson/backup/archive"
	"keelson.io/keelson/backup/standby"
	"keelson.io/keelson/ctl/cli"
	"keelson.io/keelson/ctl/source"
	"keelson.io/keelson/datadir"
)

// followFlags has the flags of snapshot restore --follow.
type followFlags struct {
	poll, maxLag time.Duration
	listen       string
}

// addFollow adds --follow to the command restore.
func (a *app) addFollow(cmd *cobra.Command, p *source.Locations, r *restoration) {
	var f followFlags
	flags := cmd.Flags()
	flags.BoolVar(&r.follows, "follow", false, "Keep --data-dir up to date from a backup location, as a standby for \"snapshot promote\".")
	flags.DurationVar(&f.poll, "poll-interval", standby.DefaultPoll, "With --follow, how often to check the WAL archive for new files.")
	flags.DurationVar(&f.maxLag, "max-lag", time.Minute, "With --follow, the lag at which the standby counts as stalled.")
	flags.StringVar(&f.listen, "listen-metrics", "", "With --follow, the HOST:PORT on which /metrics and /health are served.")
	cmd.Long += `

With --follow, the argument is a backup location, and the command keeps a standby up to date until
"snapshot promote" makes it a member. You can kill and restart the command at any time. It follows
the latest cluster, even after a restore, unless you pass --timeline. See docs/standby.md.`
	restore := cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if !r.follows {
			if name := firstChanged(cmd, "poll-interval", "max-lag", "listen-metrics"); name != "" {
				return fmt.Errorf("--%s needs --follow", name)
			}
			return restore(cmd, args)
		}
		if name := firstChanged(cmd, "name", "initial-cluster", "initial-cluster-token", "initial-advertise-peer-urls", "wal-dir", "above"); name != "" {
			return fmt.Errorf("--%s does not apply to --follow, because a standby is not a member yet. "+
				"Pass the flag to \"snapshot promote\" instead", name)
		}
		if name := firstChanged(cmd, "at", "etcd-wal", "bump-revision", "dry-run", "alone", "clone", "restart", "skip-hash-check", "ignore-compaction-hashes"); name != "" {
			return fmt.Errorf("--follow can't be combined with --%s", name)
		}
		return a.follow(cmd.Context(), p, args[0], r, &f)
	}
}

func firstChanged(cmd *cobra.Command, names ...string) string {
	for _, name := range names {
		if cmd.Flags().Changed(name) {
			return name
		}
	}
	return ""
}

func (a *app) follow(ctx context.Context, p *source.Locations, arg string, r *restoration, f *followFlags) error {
	if r.dataDir == "" {
		return errors.New("--follow needs --data-dir")
	}
	if f.poll <= 0 || f.maxLag <= 0 {
		return errors.New("--poll-interval and --max-lag must be above 0")
	}
	o := standby.Options{Dir: datadir.New(r.dataDir, ""), Poll: f.poll, MaxLag: f.maxLag, Timeline: r.timeline, Clock: clockwork.NewRealClock()}
	p.NeverWait()
	o.Open = func(ctx context.Context) (archive.Place, error) { return p.OpenExisting(ctx, arg) }
	if _, err := o.Open(ctx); err != nil { // a wrong flag should end the command
		return err
	}
	follower := standby.NewFollower(o)
	if f.listen != "" {
		listener, err := net.Listen("tcp", f.listen)
		if err != nil {
			return fmt.Errorf("can't listen on the address of --listen-metrics: %w", err)
		}
		server := &http.Server{Handler: follower.Handler(), ReadHeaderTimeout: 10 * time.Second, IdleTimeout: 5 * time.Minute}
		go func() { _ = server.Serve(listener) }() // it ends by Close
		defer func() { _ = server.Close() }()
	}
	reporting, stop := context.WithCancel(ctx)
	defer stop()
	go follower.Report(reporting, a.printStatus)
	switch err := follower.Run(ctx); {
	case errors.Is(err, standby.ErrPromoted):
		_, _ = fmt.Fprintf(a.Err, "The standby %s was promoted and is now a member, so this command exits.\n", r.dataDir)
	case ctx.Err() == nil: // a signal is the usual end
		return err
	}
	return nil
}

// printStatus prints one line. A follower goes on even if its output fails.
func (a *app) printStatus(s standby.Status) {
	if a.Output == cli.FormatTable {
		_, _ = fmt.Fprintln(a.Out, cli.Printable(s.String()))
	} else {
		_ = json.NewEncoder(a.Out).Encode(s)
	}
}
