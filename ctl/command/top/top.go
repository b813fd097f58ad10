// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package top

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"
	clientv3 "go.etcd.io/etcd/client/v3"

	"keelson.io/keelson/ctl/cli"
	"keelson.io/keelson/ctl/connect"
)

// top is the command: what it was asked for, and what it knows so far. One goroutine uses it.
type top struct {
	*cli.Env
	interval time.Duration
	once     bool
	by       []string
	sortBy   string
	prefix   string
	only     string // namespace

	traffic traffic
	answers map[string]answer // by endpoint
	watch   error             // why there are no events
}

// The values of --by.
const (
	byResource  = "resource"
	byNamespace = "namespace"
	byManager   = "manager"
)

// NewCommand returns the command top.
func NewCommand(a *cli.Env) *cobra.Command {
	t := &top{Env: a, answers: map[string]answer{}}
	cmd := &cobra.Command{
		Use:   "top",
		Short: "Show which objects fill the store, and who writes them",
		Long: `On a terminal, top refreshes the table until you press q or Ctrl-C. In a pipe, or with --once,
-o json or -o yaml, it measures for one --interval, prints the result and exits.

  OBJECTS    number of objects
  SIZE       bytes in the current versions of the objects
  HISTORY    bytes in older versions that have not been compacted yet
  WRITES/S   writes per second
  BYTES/S    bytes written per second
  EVENTS/S   events per second that the members in --endpoints send to watchers
  MANAGERS   the field managers that write most

The rates are averaged over the last ten seconds. To measure them, top watches all writes, as an
additional kube-apiserver would. Sizes and events are not shown for etcd, which does not report them.

Warnings above the table show what fills the store once it has reached 80% of its quota, which
limits in --quota-limits are nearly reached, and which objects are rewritten in a loop.`,
		Example: `  # Show size and write rate by resource and namespace
  keelsonctl top --by resource,namespace

  # Find the controller that writes most in kube-system
  keelsonctl top --by manager -n kube-system

  # Print the largest resources once
  keelsonctl top --sort-by size --once`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := t.check(); err != nil {
				return err
			}
			return t.run(cmd.Context())
		},
	}
	f := cmd.Flags()
	f.SortFlags = false
	f.StringSliceVar(&t.by, "by", []string{byResource}, "Group the rows by resource, namespace, manager, or several of them.")
	f.StringVar(&t.sortBy, "sort-by", "writes", "Column to sort by: "+strings.Join(sortKeys(), ", ")+".")
	f.StringVarP(&t.only, "namespace", "n", "", "Show only the objects in this namespace.")
	f.StringVar(&t.prefix, "prefix", "", "Show only the keys with this prefix, such as /registry/.")
	f.DurationVar(&t.interval, "interval", 2*time.Second, "Time between refreshes. With --once, how long to measure.")
	f.BoolVar(&t.once, "once", false, "Measure for one interval, print the result and exit.")
	a.Connection.AddFlags(f)
	a.Connection.AddEndpoints(f)
	complete := func(name string, values ...string) {
		_ = cmd.RegisterFlagCompletionFunc(name, cobra.FixedCompletions(values, cobra.ShellCompDirectiveNoFileComp))
	}
	complete("by", byResource, byNamespace, byManager)
	complete("sort-by", sortKeys()...)
	needs := a.Needs(cmd)
	needs.Member = cli.Always
	needs.OnlyAPI = true
	return cmd
}

func (t *top) check() error {
	for _, by := range t.by {
		if !slices.Contains([]string{byResource, byNamespace, byManager}, by) {
			return fmt.Errorf("%q is not a valid value for --by. Pass resource, namespace or manager", by)
		}
	}
	if len(t.by) == 0 {
		return errors.New("--by is empty. Pass resource, namespace or manager")
	}
	if !slices.Contains(sortKeys(), t.sortBy) {
		return fmt.Errorf("%q is not a valid value for --sort-by. Pass one of %s", t.sortBy, strings.Join(sortKeys(), ", "))
	}
	if t.interval < 100*time.Millisecond {
		return errors.New("--interval must be at least 100ms")
	}
	return nil
}

// keys returns the range that is asked for, as in etcd's requests.
func (t *top) keys() (key, end string) {
	if t.prefix == "" {
		return "\x00", "\x00"
	}
	return t.prefix, clientv3.GetPrefixRangeEnd(t.prefix)
}

// run counts, and shows the result once or until the user ends it.
func (t *top) run(ctx context.Context) error {
	client, err := t.Connection.Connect(ctx)
	if err != nil {
		return err
	}
	defer client.Close()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	answers, events := make(chan answer), make(chan clientv3.WatchResponse)
	go t.follow(ctx, client, events)
	// The members count the watch of this command, so it has to be open before they are asked.
	ask := sync.OnceFunc(func() {
		for _, endpoint := range client.Endpoints() {
			go t.survey(ctx, client, endpoint, answers)
		}
	})
	patience := time.After(t.Connection.DialTimeout)

	var s *cli.Screen // nil: print the result once
	if !t.once && t.Output == cli.FormatTable {
		s, err = t.OpenScreen()
		defer s.Close()
		if err != nil {
			return err
		}
	}
	refresh := time.NewTicker(t.interval)
	defer refresh.Stop()
	for {
		select {
		case a := <-answers:
			if connect.Refused(a.err) {
				return fmt.Errorf("%s. Limit top to keys that the user may read, for example with --prefix /registry/", connect.Reason(a.err))
			}
			t.answers[a.endpoint] = a
		case <-patience:
			ask()
		case r := <-events:
			ask()
			if t.watch = r.Err(); r.Created {
				t.traffic.begin(time.Now())
				refresh.Reset(t.interval)
			}
			t.traffic.add(time.Now(), r.Events)
		case <-refresh.C:
			if s != nil {
				t.draw(s)
				t.traffic.next(time.Now())
			} else if done, err := t.finish(); done {
				return err
			}
		case <-s.Resized():
			t.draw(s)
		case <-s.Quit():
			return nil
		case <-ctx.Done():
			if s == nil {
				return ctx.Err() // there is no result yet
			}
			return nil
		}
	}
}

func (t *top) draw(s *cli.Screen) {
	width, height := s.Size()
	s.Draw(t.frame(time.Now(), width, height))
}

// finish prints the result of a single count, when all members have answered or failed to. Errors: those of the
// members, if none has answered.
func (t *top) finish() (done bool, err error) {
	var errs []error
	for _, a := range t.answers {
		if a.err != nil {
			errs = append(errs, t.Connection.Explain(a.endpoint, a.err))
		}
	}
	silent := func(endpoint string) bool { return t.answers[endpoint].endpoint == "" }
	switch {
	case slices.ContainsFunc(t.Connection.Endpoints, silent):
		return false, nil
	case len(errs) == len(t.answers):
		return true, errors.Join(errs...)
	case !t.traffic.started() && t.watch == nil:
		return false, nil
	}
	result := t.result(time.Now())
	for _, problem := range result.Problems {
		fmt.Fprintln(t.Err, "warning:", problem)
	}
	if t.Output != cli.FormatTable {
		return true, t.Print(result, cli.Table{})
	}
	for _, c := range result.Culprits {
		_, _ = fmt.Fprintf(t.Err, "warning: %s\n  %s\n", cli.Printable(c.Text), cli.Printable(c.Advice))
	}
	_, err = fmt.Fprintln(t.Out, strings.Join(result.lines(t, t.Width()), "\n"))
	return true, err
}
