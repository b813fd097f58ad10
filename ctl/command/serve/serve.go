// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package serve

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"time"

	"github.com/spf13/cobra"

	"keelson.io/keelson/ctl/cli"
	"keelson.io/keelson/ctl/history"
	"keelson.io/keelson/ctl/kube"
	"keelson.io/keelson/ctl/service"
	"keelson.io/keelson/ctl/versions"
)

// command has the flags.
type command struct {
	*cli.Env
	*history.Reader
	at, listen        string
	delegate          bool
	certFile, keyFile string
	publishes         bool
	serveSecrets      bool
	cluster           kube.Flags

	moment versions.Moment // of --at
}

// NewCommand returns the command serve.
func NewCommand(a *cli.Env) *cobra.Command {
	c := &command{Env: a, Reader: &history.Reader{Warn: a.Warn, ForOlder: "serve a backup of that time with --snapshot"}}
	cmd := &cobra.Command{
		Use:   "serve",
		Short: "Serve a read-only Kubernetes API at a point in time",
		Long: `Serve the cluster as it was at a point in time, as a read-only Kubernetes API, until you press
Ctrl-C. The command prints a line that points kubectl and k9s to this API. To read another point in
time, add it to the URL: kubectl --server https://HOST:PORT/at/rev:495.

With --delegate, users send their own token or client certificate, and kube-apiserver
authenticates and authorizes them. The command is then also the history service, through which
"kubectl keelson" lets users undo mistakes in their own namespaces. It serves Secrets only with
--serve-secrets. See docs/serve.md and docs/history-service.md.` + history.SourcesHelp,
		Example: `  # Browse the cluster with kubectl as it was two hours ago
  keelsonctl serve --at '2 hours ago'

  # Serve a point in time from the WAL archive of a backup location
  keelsonctl serve --snapshot /backups --at 14:05

  # Serve every user who has the RBAC permissions
  keelsonctl serve --delegate --listen :8443 --tls-cert-file tls.crt --tls-private-key-file tls.key`,
		Args:              cobra.NoArgs,
		ValidArgsFunction: cobra.NoFileCompletions,
		PreRunE:           func(cmd *cobra.Command, _ []string) error { return c.check(cmd) },
		RunE:              func(cmd *cobra.Command, _ []string) error { return c.run(cmd.Context()) },
	}
	f := cmd.Flags()
	f.StringVar(&c.at, "at", "", "Point in time for requests that don't specify one: "+versions.MomentHelp+". Default: the newest.")
	f.StringVar(&c.listen, "listen", "", "The `HOST:PORT` to listen on. Without --delegate, it must be a loopback address. "+
		"Default: a free port.")
	f.BoolVar(&c.delegate, "delegate", false, "Delegate authentication and authorization to kube-apiserver.")
	f.StringVar(&c.certFile, "tls-cert-file", "", "File with the serving certificate. Only used with --delegate.")
	f.StringVar(&c.keyFile, "tls-private-key-file", "", "File with the private key for --tls-cert-file. Only used with --delegate.")
	f.BoolVar(&c.publishes, "publish-certificate", false, "Generate a certificate for the kubectl plugin, and write it to the "+
		"ConfigMap kube-system/"+service.ConfigMap+". Only used with --delegate.")
	f.BoolVar(&c.serveSecrets, "serve-secrets", false, "Serve Secrets to the users who also have the role keelson-past-secrets. "+
		"Only used with --delegate.")
	c.cluster.AddKubeconfig(f)
	c.AddFlagsForAll(a, cmd)
	a.Needs(cmd).KubeAPIServer = &c.cluster
	return cmd
}

// check refuses flags that do not fit together. It runs before the source is opened, which may take long.
func (c *command) check(cmd *cobra.Command) (err error) {
	delegateFlags := []string{"tls-cert-file", "tls-private-key-file", "publish-certificate", "serve-secrets"}
	if !c.IsRelayed() {
		delegateFlags = append(delegateFlags, c.cluster.Given()...)
	}
	for _, name := range delegateFlags {
		if cmd.Flags().Changed(name) && !c.delegate {
			return fmt.Errorf("--%s only applies with --delegate. Without --delegate, "+
				"serve generates its own certificate and does not contact kube-apiserver. Add --delegate, or remove the flag", name)
		}
	}
	hasFiles := c.certFile != "" && c.keyFile != ""
	onlyPublishes := c.publishes && c.certFile == "" && c.keyFile == ""
	hasEndpoint := c.listen != "" && (hasFiles || onlyPublishes)
	switch {
	case c.Output != cli.FormatTable:
		return fmt.Errorf("serve does not support --output %s. Pass that flag to kubectl instead", c.Output)
	case c.delegate && c.Reveal:
		return errors.New("--reveal can't be combined with --delegate. To serve Secrets to the users who have the role for them, " +
			"pass --serve-secrets instead")
	case c.delegate && !hasEndpoint:
		return errors.New("--delegate needs a fixed address and a TLS certificate, because users will send their Kubernetes credentials " +
			"to this server. Pass --listen, --tls-cert-file and --tls-private-key-file, or --listen and --publish-certificate")
	}
	c.Reveal = c.Reveal || c.serveSecrets // authorize decides who gets them
	c.moment, err = versions.ParseMoment("at", c.at, versions.Newest)
	return err
}

func (c *command) run(ctx context.Context) error {
	listener, err := new(net.ListenConfig).Listen(ctx, "tcp", cmp.Or(c.listen, "127.0.0.1:0"))
	if err != nil {
		return fmt.Errorf("can't open the port: %w. Pass a free HOST:PORT with --listen, such as 127.0.0.1:8443", err)
	}
	defer func() { _ = listener.Close() }() // Serve has closed it, unless it was never called
	address := listener.Addr().(*net.TCPAddr)
	if !c.delegate && !address.IP.IsLoopback() {
		return fmt.Errorf("without --delegate, --listen must be a loopback address. "+
			"Pass an address such as 127.0.0.1:%d, or add --delegate to serve other machines", address.Port)
	}
	ctx, cancel := context.WithCancel(ctx)
	s := &server{past: newPast(ctx, c.Reader), limiter: newLimiter(), reveal: c.Reveal, log: slog.New(slog.DiscardHandler)}
	defer func() {
		cancel()
		s.past.stop()
	}()
	first, err := s.past.resolve(ctx, c.moment)
	if err != nil {
		return err
	}
	if c.moment != versions.Newest {
		s.fixed = &first
	}
	open := c.openLocal
	if c.delegate {
		open = c.openDelegated
	}
	secure, err := open(ctx, s, address, first)
	if err != nil {
		return err
	}
	defer s.auth.close()
	defer s.history.close()
	return s.serve(ctx, listener, secure)
}

// serve answers requests until ctx ends.
func (s *server) serve(ctx context.Context, listener net.Listener, secure *tls.Config) error {
	web := &http.Server{
		Handler: s, TLSConfig: secure, ReadHeaderTimeout: 10 * time.Second, IdleTimeout: 90 * time.Second,
		BaseContext: func(net.Listener) context.Context { return ctx },
		ErrorLog:    slog.NewLogLogger(s.log.Handler(), slog.LevelWarn),
	}
	defer context.AfterFunc(ctx, func() { _ = web.Close() })()
	if err := web.ServeTLS(listener, "", ""); !errors.Is(err, http.ErrServerClosed) {
		return err
	}
	return nil
}
