// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package ui

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"keelson.io/keelson/ctl/cli"
	"keelson.io/keelson/ctl/history"
	"keelson.io/keelson/ctl/versions"
	"keelson.io/keelson/internal/cmdline"
)

// NewCommand returns the command ui.
func NewCommand(a *cli.Env) *cobra.Command {
	o := &history.Reader{Warn: a.Warn}
	var since string
	var port uint16
	cmd := &cobra.Command{
		Use:   "ui",
		Short: "Browse the history of objects on a web page",
		Long: `Serve a web page with the incidents of the cluster, or of one namespace, beside a timeline of the writes
and deletions. Select an incident, a period or a change to see the diffs, the plan of an undo, and the
"undo" command that carries out the plan.

The page is read-only. It is served on 127.0.0.1 until you press Ctrl-C. Anybody who can connect
to that address and knows the URL can read the page.` + history.SourcesHelp,
		Example: `  # Browse the history of the whole cluster
  keelsonctl ui

  # Browse the last two hours of a namespace, on a fixed port
  keelsonctl ui -n shop --since -2h --port 8080`,
		Args:   cobra.NoArgs,
		PreRun: func(*cobra.Command, []string) { o.AllNamespaces = o.AllNamespaces || o.Namespace == "" },
		RunE:   func(cmd *cobra.Command, _ []string) error { return run(cmd, a, o, since, port) },
	}
	f := cmd.Flags()
	f.StringVar(&since, "since", "", "Show the writes after this point in time: "+versions.MomentHelp+".")
	f.Uint16Var(&port, "port", 0, "Port to listen on at 127.0.0.1. Default: a free port.")
	o.AddFlags(a, cmd)
	// The page has a list of namespaces, and an incident seldom says in which one it began.
	namespace := f.Lookup("namespace")
	o.Namespace = ""
	namespace.DefValue = ""
	namespace.Usage = "Read only this namespace. Default: all."
	cmd.ValidArgsFunction = cobra.NoFileCompletions
	return cmd
}

func run(cmd *cobra.Command, env *cli.Env, o *history.Reader, since string, port uint16) error {
	ctx := cmd.Context()
	if env.Output != cli.FormatTable {
		return fmt.Errorf("ui does not support --output %s, because it only prints the URL of its page", env.Output)
	}
	first, err := versions.ParseMoment("since", since, versions.Moment{})
	if err != nil {
		return err
	}
	listener, err := new(net.ListenConfig).Listen(ctx, "tcp", net.JoinHostPort("127.0.0.1", strconv.Itoa(int(port))))
	if err != nil {
		return fmt.Errorf("%w. Pass another --port, or omit the flag to use a free port", err)
	}
	defer func() { _ = listener.Close() }() // Serve has closed it, unless it was never called
	r := newReader(ctx, env, o, cmd.Flags(), first)
	defer r.stop()
	if err := r.load(ctx); err != nil {
		return err
	}
	token := rand.Text()
	if err := announce(env, listener.Addr().String(), token); err != nil {
		return err
	}
	return o.From.WhileAllowed(ctx, func(ctx context.Context) error { return serve(ctx, listener, guard(token, routes(r))) })
}

// serve answers requests until ctx ends.
func serve(ctx context.Context, listener net.Listener, handler http.Handler) error {
	server := &http.Server{
		Handler: handler, ReadHeaderTimeout: 10 * time.Second,
		BaseContext: func(net.Listener) context.Context { return ctx },
	}
	defer context.AfterFunc(ctx, func() { _ = server.Close() })()
	if err := server.Serve(listener); !errors.Is(err, http.ErrServerClosed) {
		return err
	}
	return nil
}

// announce says where the page is. A control plane node seldom has a browser.
func announce(s *cli.Env, address, token string) error {
	if _, err := fmt.Fprintf(s.Out, "http://%s/%s/\n", address, token); err != nil {
		return err
	}
	if s.IsPlugin {
		_, _ = fmt.Fprintln(s.Err, "Open this URL in a browser. Press Ctrl-C to stop the server.")
		return nil
	}
	host, err := os.Hostname()
	if err != nil {
		host = "HOST"
	}
	_, port, _ := net.SplitHostPort(address)
	_, _ = fmt.Fprintf(s.Err, "Open this URL in a browser. If the browser is on another machine, first run this command there:\n"+
		"  ssh -N -L %s:%s %s\nPress Ctrl-C to stop the server.\n", port, address, cmdline.Quote(host))
	return nil
}
