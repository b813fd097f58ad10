// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package start

import (
	"context"
	"errors"
	"strings"

	"keelson.io/keelson/cmd/keelson/bootstrap"
	"keelson.io/keelson/etcdapi/peerapi"
)

// asFlagsSay is Identify for a member without data and without --auto-join. --initial-cluster-state says whether it
// founds or joins.
func (m *Member) asFlagsSay(ctx context.Context) (id Identity, err error) {
	if !m.Existing {
		defer m.guardFounding(ctx)()
		m.startAs(peerapi.Founding)
	}
	cluster, err := m.Discover(ctx)
	if err != nil {
		return id, err
	}
	m.locked(func() { m.Cluster = cluster })
	rt, err := m.Transport()
	if err != nil {
		return id, err
	}
	if m.Existing {
		id.Joins = true
		if id.Identity, id.Remotes, err = cluster.Join(ctx, rt); err != nil {
			return id, err
		}
		return id, m.Secure()
	}
	if id.Identity, err = cluster.Identity(ctx); err != nil {
		return id, err
	}
	founding, err := cluster.CheckNew(ctx, rt, id.Identity)
	if err == nil && len(id.Peers) == 1 && m.Reachable {
		err = id.CheckCalls(ctx, m.calls)
	}
	if err == nil {
		err = m.Secure()
	}
	if err != nil {
		return id, err
	}
	return id, m.awaitFounders(ctx, founding)
}

// awaitFounders returns when the member may found its cluster, or follow the founders that have done so.
func (m *Member) awaitFounders(ctx context.Context, founding *bootstrap.Founding) error {
	for {
		said := Founders{Blank: founding.New()}
		if !said.Blank {
			said.Why = strings.Join(founding.Missing(), "; ")
		}
		d := m.update(func(f *Facts) { f.Founders = said })
		var err error
		switch {
		case d.Do == Found:
			m.warnOfBackups(ctx)
			return nil
		case !said.Blank:
			err = m.hearFounders(ctx, founding)
		case d.failure() != nil: // it is the only founder
			return d.failure()
		default:
			// The founders are asked after the location: the backups may be their first ones.
			if said.Runs, err = founding.Runs(ctx); err == nil && said.Runs {
				m.update(func(f *Facts) { f.Founders = said })
				return nil
			}
			if err == nil {
				err = m.sleep(ctx, askAgain)
			}
		}
		if err != nil {
			return err
		}
	}
}

// hearFounders waits for enough founders, until it is time to tell who is missing.
func (m *Member) hearFounders(ctx context.Context, founding *bootstrap.Founding) error {
	reporting, cancel := context.WithTimeout(ctx, reportEvery)
	defer cancel()
	err := founding.Wait(reporting)
	if ctx.Err() == nil && errors.Is(err, context.DeadlineExceeded) {
		return nil
	}
	return err
}
