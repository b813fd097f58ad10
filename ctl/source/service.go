// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package source

import (
	"context"
	"errors"
	"fmt"

	"keelson.io/keelson/ctl/connect"
	"keelson.io/keelson/ctl/service"
	"keelson.io/keelson/ctl/versions"
	"keelson.io/keelson/registry/object"
)

// The plugin prefers the relay, which shows the whole store. It uses the history service if no relay starts, or if only
// the service can decrypt what the command reads.

// ErrNeedsService ends the reads through the relay. The source is the history service once it is opened again.
var ErrNeedsService = errors.New("only the history service can decrypt some objects. Try again to read from that service")

// openRunning opens a running member, or the history service in its place.
func (o *opener) openRunning(ctx context.Context) (Opened, error) {
	route := o.env.HistoryService
	if route != nil && (route.URL != "" || o.usesService) {
		return o.openService(ctx)
	}
	member, relayErr := o.connect(ctx)
	_, hasNoRelay := errors.AsType[*connect.NoRelayError](relayErr)
	if route == nil || !hasNoRelay || ctx.Err() != nil {
		return Opened{Source: member, Kind: Member, member: member}, relayErr
	}
	opened, err := o.openService(ctx)
	switch {
	case service.IsRefusal(err): // a user who lacks a role needs no advice for administrators
		return Opened{}, err
	case errors.Is(err, service.ErrNotInstalled):
		return Opened{}, errors.Join(relayErr, err)
	case err != nil:
		return Opened{}, fmt.Errorf("%w.\nThe administrators' way through pods/exec has failed too: %w", err, relayErr)
	}
	o.usesService = true
	return opened, nil
}

func (o *opener) openService(ctx context.Context) (Opened, error) {
	route := o.env.HistoryService
	from, err := route.Open(ctx, o.Namespace)
	if err != nil {
		return Opened{}, err
	}
	from.Masks = o.MasksSecrets && o.keys.IsEmpty()
	from.Warn = o.env.Warn
	return Opened{Source: from, Kind: Service, Name: route.Name(), Access: from.Access, HistoryService: from}, nil
}

// checkService returns an error unless the service decrypts, and shows the user all that the relay does.
func (o *opener) checkService(ctx context.Context) error {
	opened, err := o.openService(ctx)
	switch access := opened.Access; {
	case err != nil:
		return err
	case !access.HasKeys:
		return fmt.Errorf("%s runs without --encryption-config", opened.Name)
	case access.ClosedSecrets != "":
		return errors.New(access.ClosedSecrets)
	case access.IsConfined:
		return fmt.Errorf("%s would hide a part of the cluster from you. See %s for the roles", opened.Name, service.Guide)
	}
	return nil
}

// relayed is a member behind the relay. Its reads end at the first encrypted value, if the service can do better.
type relayed struct {
	Source
	opener *opener
	stays  bool
}

// Read implements versions.Source. The error returns in all later reads, because a command ignores those of its hints.
func (r *relayed) Read(ctx context.Context, q versions.Query, fn func(versions.Version) error) (versions.Period, error) {
	o := r.opener
	if o.usesService {
		return versions.Period{}, ErrNeedsService
	}
	return r.Source.Read(ctx, q, func(v versions.Version) error {
		_, isEncrypted := object.EncryptionOf(v.Value)
		if !isEncrypted || r.stays || o.hasAskedService {
			return fn(v)
		}
		o.hasAskedService = true
		err := o.checkService(ctx)
		if err == nil {
			o.usesService = true
			return ErrNeedsService
		}
		if !errors.Is(err, service.ErrNotInstalled) {
			o.env.Warn("some objects stay encrypted: " + err.Error())
		}
		return fn(v)
	})
}

// Stay tells the source that the command can't begin again, so that no later read ends with ErrNeedsService. It returns
// that error if an earlier read has ended with it, because the command may have ignored that.
func (o *Opened) Stay() error {
	if o.relayed == nil {
		return nil
	}
	if o.opener.usesService {
		return ErrNeedsService
	}
	o.relayed.stays = true
	return nil
}

// WhileAllowed runs a command that stays open. If the history service withdraws the user's access, it ends the context
// of run, and returns the cause.
func (o *Opened) WhileAllowed(ctx context.Context, run func(context.Context) error) error {
	from := o.HistoryService
	if from == nil {
		return run(ctx)
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	go func() { cancel(from.AwaitRevocation(ctx)) }()
	err := run(ctx)
	cause := context.Cause(ctx)
	if service.IsRefusal(cause) {
		return cause
	}
	return err
}
