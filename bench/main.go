// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"regexp"
	"runtime"
	"strings"
	"syscall"
	"time"
)

// config is what the command line says.
type config struct {
	peers       []string
	rows        *regexp.Regexp
	rounds      int
	duration    time.Duration
	realPods    int  // of the rows with Pods of real size
	watchedPods int  // of the rows under a watch
	members     int  // of the rows under a watch, of plain updates, and in steady state
	hugePods    int  // of the rows on a huge store
	pods        int  // of the rows on a usual store
	manyPods    int  // of the rows on a big store
	walMB       int  // of the rows with an etcd's WAL
	ctlCRDs     int  // of the large cluster in the rows of keelsonctl
	ctlObjects  int  // of that cluster
	nodes       int  // whose Leases are renewed every 10 seconds
	rest        bool // whether the rows of a cluster in steady state exist
	restPods    int
	restPeriod  time.Duration
	wear        time.Duration
	volume      int // megabytes of the store on a cloud volume
	volumeLimit int // megabytes of memory in all of its steps
	volumeCache []cacheState
	sick        time.Duration
	seed        int // the first schedule of faults
	seeds       int
	atOnce      int
	logs        string // directory for the logs of the seeds and of -volume
	soak        time.Duration
	soakDay     time.Duration
	plot        string // file with the CSV of a soak
	dir         string // below which everything is kept while the program runs
}

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	cfg, err := parse(os.Args[1:], os.Stderr)
	if errors.Is(err, flag.ErrHelp) {
		return
	}
	if err == nil {
		err = run(ctx, cfg, os.Stdout, os.Stderr)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "bench:", err)
		os.Exit(1)
	}
}

// parse reads the command line. It writes usage to out.
func parse(args []string, out io.Writer) (config, error) {
	var (
		cfg                 config
		peers, rows, caches string
	)
	flags := flag.NewFlagSet("bench", flag.ContinueOnError)
	flags.SetOutput(out)
	flags.StringVar(&peers, "peers", "etcd,floor,keelson", "servers to measure, with commas between; the first is what the others are compared with. "+
		"no-history is a keelson that forgets what compactions remove, shipping one that stores its log, "+
		"etcd-wal an etcd whose WAL keelsonctl replays, kine is built with cgo, and NAME=PATH is another binary of keelson")
	flags.StringVar(&rows, "rows", ".", "regular expression of the rows to measure, by name")
	flags.IntVar(&cfg.rounds, "rounds", 3, "times that each row is measured on each peer")
	flags.DurationVar(&cfg.duration, "duration", 10*time.Second, "time that each row is measured")
	flags.IntVar(&cfg.realPods, "real-pods", 100_000, "Pods of 10.5 kB in a store; the numbers of other real objects follow from it")
	flags.IntVar(&cfg.watchedPods, "watched-pods", 60_000, "Pods of 10.5 kB that are updated under a watch")
	flags.IntVar(&cfg.members, "members", 3, "members of the cluster in the rows watched-*, plain-* and rest-*")
	flags.IntVar(&cfg.hugePods, "huge-pods", 0, "Pods of 10.5 kB in a huge store; 0 leaves its rows out")
	flags.IntVar(&cfg.pods, "pods", 20_000, "objects of 1 KiB in a usual store")
	flags.IntVar(&cfg.manyPods, "many-pods", 300_000, "objects of 1 KiB in a big store")
	flags.IntVar(&cfg.walMB, "wal-mb", 320, "megabytes of WAL that keelsonctl replays for the peer etcd-wal")
	flags.IntVar(&cfg.ctlCRDs, "ctl-crds", 250, "CRDs of 40 kB in the large cluster of the rows ctl-*")
	flags.IntVar(&cfg.ctlObjects, "ctl-objects", 50_000, "objects in that cluster; the small cluster has a hundredth")
	flags.IntVar(&cfg.nodes, "nodes", 130_000, "nodes that renew their Leases every 10 seconds")
	flags.BoolVar(&cfg.rest, "rest", false, "add the rows of a large cluster in steady state, which take minutes for each peer")
	flags.IntVar(&cfg.restPods, "rest-pods", 150_000, "Pods of 10.5 kB in that cluster")
	flags.DurationVar(&cfg.restPeriod, "rest-period", 150*time.Second, "time between the compactions of that cluster")
	flags.DurationVar(&cfg.wear, "wear", 0,
		"instead of the rows, print what a small cluster in steady state writes to its device in this time, such as 300s; needs root")
	flags.IntVar(&cfg.volume, "volume", 0,
		"instead of the rows, measure a store of this many MB, such as 2000, on a cloud volume and under a memory limit; needs root")
	flags.IntVar(&cfg.volumeLimit, "volume-limit", 0, "with -volume, the memory limit of all steps in MB; 0: each step has its own")
	flags.StringVar(&caches, "volume-cache", "little,warm", "with -volume, the states of the page cache to measure: little, cold or warm")
	flags.DurationVar(&cfg.sick, "sick", 0,
		"instead of the rows, print the requests that fail while one of three members is sick for this time, such as 60s; needs root")
	flags.IntVar(&cfg.seeds, "seeds", 0, "with -sick, draw this many schedules of faults, and print where a peer does worse than the first")
	flags.IntVar(&cfg.seed, "seed", 1, "the first of those seeds")
	flags.IntVar(&cfg.atOnce, "at-once", 3*runtime.NumCPU()/2, "seeds that run at the same time; each takes about 1 GB of memory")
	flags.StringVar(&cfg.logs, "logs", "", "directory in which to keep the members' logs of each seed, or of each step of -volume")
	flags.DurationVar(&cfg.soak, "soak", 0,
		"instead of the rows, age three members under faults for this time, and print a time line in CSV; 1h stands for a month")
	flags.DurationVar(&cfg.soakDay, "soak-day", soakDay, "time that stands for a day in the soak; a shorter day has fewer compactions")
	flags.StringVar(&cfg.plot, "plot", "", "instead of measuring, print a picture, in SVG, of the CSV of a soak in this file")
	flags.StringVar(&cfg.dir, "dir", "/var/tmp", "folder for data directories; it should be on a disk and not in memory, where /tmp often is")
	list := flags.Bool("list", false, "print the rows' names and stop")
	if err := flags.Parse(args); err != nil {
		return config{}, err
	}
	if *list {
		for _, r := range allRows(cfg) {
			fmt.Fprintf(out, "%-18s %s\n", r.name, r.title)
		}
		return config{}, flag.ErrHelp
	}
	var err error
	if cfg.rows, err = regexp.Compile(rows); err != nil {
		return config{}, fmt.Errorf("-rows: %w", err)
	}
	cfg.peers = strings.Split(peers, ",")
	if cfg.volumeCache, err = parseCacheStates(caches); err != nil {
		return config{}, err
	}
	switch {
	case flags.NArg() > 0:
		return config{}, fmt.Errorf("unknown argument %q", flags.Arg(0))
	case cfg.rounds < 1 || cfg.duration <= 0 || cfg.pods < 1 || cfg.manyPods < 1 || cfg.walMB < 1:
		return config{}, errors.New("-rounds, -duration, -pods, -many-pods and -wal-mb must be positive")
	case cfg.realPods < 1 || cfg.watchedPods < 1 || cfg.hugePods < 0:
		return config{}, errors.New("-real-pods and -watched-pods must be positive, and -huge-pods must not be negative")
	case cfg.restPods < 1 || cfg.restPeriod <= 0 || cfg.wear < 0:
		return config{}, errors.New("-rest-pods and -rest-period must be positive, and -wear must not be negative")
	case cfg.volume < 0 || cfg.volumeLimit < 0:
		return config{}, errors.New("-volume and -volume-limit must not be negative")
	case cfg.soakDay < 10*time.Second:
		return config{}, errors.New("-soak-day must be at least 10s")
	case cfg.ctlCRDs < len(customKinds) || cfg.ctlObjects < 1:
		return config{}, fmt.Errorf("-ctl-crds must be at least %d, and -ctl-objects must be positive", len(customKinds))
	case cfg.members < 1:
		return config{}, errors.New("-members must be positive")
	case cfg.seeds < 0 || cfg.atOnce < 1:
		return config{}, errors.New("-at-once must be positive, and -seeds must not be negative")
	case cfg.seeds > 0 && cfg.sick < time.Second:
		return config{}, errors.New("-seeds needs -sick with a second or more, such as -sick 20s")
	case cfg.nodes < leaseCallers:
		return config{}, fmt.Errorf("-nodes must be at least %d", leaseCallers)
	}
	return cfg, nil
}

// run measures and prints the table to out, and what it is doing to progress.
func run(ctx context.Context, cfg config, out, progress io.Writer) (err error) {
	if cfg.plot != "" {
		file, err := os.Open(cfg.plot)
		if err != nil {
			return err
		}
		defer file.Close()
		return plotSoak(file, out)
	}
	if cfg.volume > 0 {
		return measureVolumes(ctx, cfg, out, progress)
	}
	if cfg.wear > 0 && os.Geteuid() != 0 {
		return errors.New("-wear needs root, to mount loop devices: nothing was measured")
	}
	if err := canMakeSick(); cfg.sick > 0 && err != nil {
		return err
	}
	rows := selectRows(cfg)
	if len(rows) == 0 {
		return fmt.Errorf("no row is called %q: -list prints all", cfg.rows)
	}
	if err := checkSpace(cfg.dir, rows); err != nil && cfg.soak == 0 && cfg.wear == 0 && cfg.sick == 0 {
		return err
	}
	dir, err := os.MkdirTemp(cfg.dir, "keelson-bench-")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	fmt.Fprintln(progress, "building", strings.Join(cfg.peers, ", "))
	peers, err := buildPeers(ctx, cfg.peers, dir)
	if err != nil {
		return err
	}
	if cfg.soak > 0 {
		return soaker{cfg, dir, out, progress}.soak(ctx, peers)
	}
	if cfg.wear > 0 {
		return wear(ctx, cfg.wear, peers, dir, out)
	}
	if cfg.sick > 0 {
		return sick(ctx, cfg, peers, dir, out)
	}
	m := &measurer{cfg: cfg, dir: dir, progress: progress, results: make(results)}
	err = m.measure(ctx, peers, rows)
	// What was measured is worth printing whatever happened then.
	return errors.Join(err, printTable(out, peers, rows, m.results))
}

func selectRows(cfg config) []row {
	var rows []row
	for _, r := range allRows(cfg) {
		if cfg.rows.MatchString(r.name) {
			rows = append(rows, r)
		}
	}
	return rows
}
