// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package relay

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"net"
	"time"

	"github.com/spf13/cobra"
	"github.com/xtaci/smux"

	"keelson.io/keelson/ctl/cli"
	"keelson.io/keelson/server/memory"
)

// commandName is the subcommand that every later release must have, because callers of older releases start it.
const commandName = "relay"

// dialer opens a connection to the member.
type dialer func(context.Context) (net.Conn, error)

// NewCommand returns the command that runs in the member's Pod. It is hidden, because only keelsonctl starts it.
func NewCommand(a *cli.Env) *cobra.Command {
	cmd := &cobra.Command{
		Use:    commandName,
		Short:  `Relay the connections of "kubectl keelson" to the member in this Pod`,
		Hidden: true,
		Args:   cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			shrink()
			return run(cmd.Context(), a, memory.CgroupMount)
		},
	}
	a.Connection.AddFlags(cmd.Flags())
	a.Connection.AddEndpoints(cmd.Flags())
	needs := a.Needs(cmd)
	needs.Member = cli.Always
	needs.LocalMember = true
	return cmd
}

// run checks that the member can be read, greets the caller, and relays.
func run(ctx context.Context, a *cli.Env, cgroup string) error {
	if err := checkRoom(cgroup, roomToStart); err != nil {
		return err
	}
	dial, err := a.Connection.Dialer()
	if err != nil {
		return err
	}
	g, err := askMember(ctx, &a.Connection, dial)
	if err != nil {
		return err
	}
	if err := json.NewEncoder(a.Out).Encode(g); err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	ended := make(chan error, 2)
	go func() { ended <- watchRoom(ctx, cgroup) }()
	go func() { ended <- serve(ctx, a.Streams, dial, silenceLimit) }()
	return <-ended
}

// serve connects each stream of the caller to the member, until the caller has gone.
func serve(ctx context.Context, caller cli.Streams, dial dialer, silence time.Duration) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	mux, err := smux.Server(duplex{caller.In, caller.Out, cancel}, multiplexing(silence))
	if err != nil {
		return err
	}
	context.AfterFunc(ctx, func() { _ = mux.Close() })
	// The multiplexer only ends after its last read and write, and nothing interrupts those on the standard streams.
	ended := make(chan error, 1)
	go func() { ended <- accept(ctx, mux, dial) }()
	select {
	case err := <-ended:
		return err
	case <-ctx.Done():
		return nil
	}
}

// accept forwards each new stream, until the multiplexer ends.
func accept(ctx context.Context, mux *smux.Session, dial dialer) error {
	for {
		stream, err := mux.AcceptStream()
		if errors.Is(err, smux.ErrInvalidProtocol) {
			return errors.New(`the standard input is not that of "kubectl keelson". This command is not meant to be run manually`)
		}
		if err != nil {
			return nil //nolint:nilerr // this is how a relay normally ends
		}
		go forward(ctx, stream, dial)
	}
}

// forward copies between a stream and a new connection to the member, until either ends. The caller's gRPC client
// reports a closed stream, and opens a new one.
func forward(ctx context.Context, stream net.Conn, dial dialer) {
	defer func() { _ = stream.Close() }()
	member, err := dial(ctx)
	if err != nil {
		return
	}
	defer func() { _ = member.Close() }()
	ended := make(chan struct{}, 2)
	pass := func(to io.Writer, from io.Reader) {
		_, _ = io.Copy(to, from)
		ended <- struct{}{}
	}
	go pass(member, stream)
	go pass(stream, member)
	<-ended
}
