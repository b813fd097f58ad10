// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package start

import (
	"context"
	"fmt"
	"os"
	"strings"
	"syscall"

	"keelson.io/keelson/datadir"
	"keelson.io/keelson/etcdapi"
	"keelson.io/keelson/etcdapi/autojoin"
)

// A member with --auto-join that finds corruption, at its start or later, closes everything and executes its program
// again. It keeps its process id, so a supervisor sees no failure. The new program learns of the corruption from an
// environment variable, because a start does not read every page. Nothing on disk says so: a member that waits in vain
// for a quorum tries its files again when an operator restarts it.
const damageVariable = "_KEELSON_DAMAGE"

// maxDamageText keeps the environment variable far below the system's limit.
const maxDamageText = 2000

// DamageError is corruption that the next program is to heal, by joining the cluster anew.
type DamageError struct{ Err error }

// Error implements error.
func (e DamageError) Error() string { return e.Err.Error() }

// Unwrap returns the damage.
func (e DamageError) Unwrap() error { return e.Err }

// Execute replaces this program by itself. It returns only if that fails.
func (e DamageError) Execute(args []string) error {
	program, err := os.Executable()
	if err == nil {
		err = os.Setenv(damageVariable, fmt.Sprintf("%.*s", maxDamageText, strings.ReplaceAll(e.Error(), "\x00", "")))
	}
	if err == nil {
		err = syscall.Exec(program, args, os.Environ())
	}
	return fmt.Errorf("%w\nkeelson cannot restart itself to rejoin the cluster: %w", e.Err, err)
}

// Heals says whether the error with which a member ends is to become a DamageError. If the new files are corrupt too
// before they have served, the process ends, so that its supervisor's pauses slow down the copies.
func (m *Member) Heals(err error) bool {
	mayRejoin := m.AutoJoin && !m.ForceNewCluster
	return mayRejoin && !m.healing.Load() && datadir.IsDamage(err)
}

// AwaitLeave waits for corruption with which the node could go on. It returns that as soon as the cluster can do
// without this member, unless known has returned nil by then. It returns nil when ctx ends, and at once without
// --auto-join.
func (m *Member) AwaitLeave(ctx context.Context, server *etcdapi.Server, found <-chan error, known func() error) (damage error) {
	if !m.AutoJoin {
		return nil
	}
	for {
		select {
		case damage = <-found:
		case <-ctx.Done():
			return nil
		}
		m.locked(func() { m.damage = damage.Error() })
		m.metrics.Waiting.Set(1)
		for known() != nil {
			step := server.AskToLeave(ctx)
			if step.Do == autojoin.Done {
				return damage
			}
			m.reportRunning("the store is corrupt. Waiting until this member can safely stop and rejoin the cluster", step.Why)
			if m.sleep(ctx, askAgain) != nil {
				return nil
			}
		}
		m.locked(func() { m.damage = "" })
		m.metrics.Waiting.Set(0)
	}
}
