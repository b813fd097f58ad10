// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"encoding/json"
	"fmt"
	"os/exec"
	"strings"
	"time"
)

// This file times the command undo in the cluster of the rows ctl-*.

// incidentID runs a command that lists incidents, and returns the ID of the namespace's deletion.
func incidentID(cmd *exec.Cmd) (int64, error) {
	output, err := cmd.Output()
	if err != nil {
		return 0, err
	}
	var rows []struct {
		ID      int64  `json:"id"`
		Summary string `json:"summary"`
	}
	if err := json.Unmarshal(output, &rows); err != nil {
		return 0, err
	}
	for _, row := range rows {
		if strings.HasPrefix(row.Summary, "deleted namespaces/shop") {
			return row.ID, nil
		}
	}
	return 0, fmt.Errorf("the list lacks the deletion of the namespace: %s", output)
}

func listTime(scope string) runner {
	return func(ctx context.Context, s *server) (measurement, error) {
		return s.measureCommand(ctx, s.addresses[0], "undo -o json "+scope, func(cmd *exec.Cmd) (float64, error) {
			start := time.Now()
			_, err := incidentID(cmd)
			return inMilliseconds(time.Since(start)), err
		})
	}
}

func planTime(ctx context.Context, s *server) (measurement, error) {
	var id int64
	if _, err := s.measureCommand(ctx, s.addresses[0], "undo -o json -n shop", func(cmd *exec.Cmd) (_ float64, err error) {
		id, err = incidentID(cmd)
		return 0, err
	}); err != nil {
		return measurement{}, err
	}
	return s.measureCommand(ctx, s.addresses[0], fmt.Sprint("undo -o json -n shop ", id), func(cmd *exec.Cmd) (float64, error) {
		start := time.Now()
		output, err := cmd.Output()
		elapsed := time.Since(start)
		if created := strings.Count(string(output), `"created"`); err == nil && created != 1+shopObjects {
			err = fmt.Errorf("the plan creates %d objects instead of %d", created, 1+shopObjects)
		}
		return inMilliseconds(elapsed), err
	})
}
