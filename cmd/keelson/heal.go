// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"fmt"
	"os"
	"strings"
	"syscall"
	"time"

	"go.uber.org/zap"

	"keelson.io/keelson/cmd/datadir"
	"keelson.io/keelson/cmd/internal/setting"
	"keelson.io/keelson/etcdapi/autojoin"
)

// A member with --auto-join that finds damage, at its start or later, closes everything and executes its program again.
// It keeps its process id, so a supervisor sees no failure. The new program learns of the damage from a variable,
// because a start does not read every page. Nothing on disk says so: a member that waits in vain for a quorum tries its
// files again when a person restarts it.
const damageVariable = "_KEELSON_DAMAGE"

// maxDamageText keeps the variable far below the system's limit.
const maxDamageText = 2000

// damageError is damage that the next program is to heal.
type damageError struct{ error }

// Unwrap returns the damage.
func (e damageError) Unwrap() error { return e.error }

// inheritedDamage returns the damage that the last program of this process has found, if any.
func inheritedDamage() string { return os.Getenv(damageVariable) }

// noteDamage keeps the first damage that a read or a copy of the store has met.
func (n *node) noteDamage(err error) {
	select {
	case n.damage <- err:
	default:
	}
}

// leaveIfDamaged ends a node that could go on with its damage, as soon as the cluster can do without it.
func (j *joiner) leaveIfDamaged(ctx context.Context, n *node) {
	if j == nil {
		return
	}
	var damage error
	select {
	case damage = <-n.damage:
	case <-ctx.Done():
		return
	}
	j.damage = damage.Error()
	j.metrics.Waiting.Set(1)
	ticker := time.NewTicker(askLeaderEvery)
	defer ticker.Stop()
	for {
		step := n.server.AskToLeave(ctx)
		if step.Do == autojoin.Done {
			n.leaving <- damage
			return
		}
		j.report("the store is damaged; waiting to stop and join anew", step.Why)
		select {
		case <-ticker.C:
		case <-ctx.Done():
			return
		}
	}
}

// heal turns the error with which a member ends into a damageError, if it is one to heal. If the new files are damaged
// too before they have served, the process ends, so that its supervisor's pauses slow down the copies.
func (j *joiner) heal(ctx context.Context, err error) error {
	if j == nil || ctx.Err() != nil || j.healing.Load() || j.c.ForceNewCluster || !datadir.IsDamage(err) {
		return err
	}
	j.logger.Error("this member's files are damaged; it joins anew when a quorum of its cluster answers", zap.Error(setting.HideError(err)))
	return damageError{err}
}

// execute replaces this program by itself. It returns only if that fails.
func (e damageError) execute(args []string) error {
	program, err := os.Executable()
	if err == nil {
		err = os.Setenv(damageVariable, fmt.Sprintf("%.*s", maxDamageText, strings.ReplaceAll(e.Error(), "\x00", "")))
	}
	if err == nil {
		err = syscall.Exec(program, args, os.Environ())
	}
	return fmt.Errorf("%w\ncannot start again to join anew: %w", e.error, err)
}
