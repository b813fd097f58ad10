// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package start

import (
	"context"
	"errors"
	"strings"

	"keelson.io/keelson/etcdapi/peerapi"
	"keelson.io/keelson/server/bootstrap"
)

// identifyByFlags is Identify for a member without data and without --auto-join. --initial-cluster-state says whether
// it bootstraps a cluster or joins one.
func (m *Member) identifyByFlags(ctx context.Context) (id Identity, err error) {
	if !m.Existing {
		defer m.guardBootstrap(ctx)()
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
	return id, m.awaitBootstrap(ctx, founding)
}

// awaitBootstrap returns when the member may bootstrap its cluster, or follow the initial members that have done so.
func (m *Member) awaitBootstrap(ctx context.Context, founding *bootstrap.Founding) error {
	for {
		initial := InitialMembers{Empty: founding.New()}
		if !initial.Empty {
			initial.Why = strings.Join(founding.Missing(), "; ")
		}
		d := m.update(func(f *Facts) { f.InitialMembers = initial })
		var err error
		switch {
		case d.Do == Bootstrap:
			m.warnOfBackups(ctx)
			return nil
		case !initial.Empty:
			err = m.awaitInitialMembers(ctx, founding)
		case d.failure() != nil: // it is the only initial member
			return d.failure()
		default:
			// The initial members are asked after the backup location: the backups may be their first ones.
			if initial.ClusterRuns, err = founding.Runs(ctx); err == nil && initial.ClusterRuns {
				m.update(func(f *Facts) { f.InitialMembers = initial })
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

// awaitInitialMembers waits for enough initial members, until it is time to tell who is missing.
func (m *Member) awaitInitialMembers(ctx context.Context, founding *bootstrap.Founding) error {
	reporting, cancel := context.WithTimeout(ctx, reportEvery)
	defer cancel()
	err := founding.Wait(reporting)
	if ctx.Err() == nil && errors.Is(err, context.DeadlineExceeded) {
		return nil
	}
	return err
}
