// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"
)

const (
	// laptopRoundTrip is the distance between an operator and a cluster in another region.
	laptopRoundTrip = 50 * time.Millisecond
	// commandTimeout only ends a command that hangs.
	commandTimeout = 15 * time.Minute
)

// ctlRows time the commands of keelsonctl on a small cluster and on a large one, to show what depends on the size.
func ctlRows(cfg config) (rows []row) {
	for _, size := range []struct {
		name          string
		crds, objects int
	}{
		{"small", len(customKinds), max(cfg.ctlObjects/100, 1)},
		{"large", cfg.ctlCRDs, cfg.ctlObjects},
	} {
		store := setup{members: 1, objects: clusterObjects(size.crds, size.objects)}
		add := func(name, title string, u unit, run runner) {
			title = fmt.Sprintf("%d CRDs, %s objects: %s", size.crds, thousands(size.objects), title)
			rows = append(rows, row{"ctl-" + size.name + "-" + name, title, u, remembering, store, after(ageCluster, run)})
		}
		add("list", "undo -n shop, which lists the incidents", milliseconds, listTime("-n shop"))
		add("list-all", "undo -A", milliseconds, listTime("-A"))
		add("plan", "undo ID, which plans the undo of a namespace's deletion", milliseconds, planTime)
		add("undelete", "undelete of a namespace, at a round trip of 50 ms", milliseconds, undeleteTime)
		add("reads", "requests of that undelete", requestCount, undeleteReads)
		add("bytes", "sent for the undelete of one ConfigMap", bytesSent, undeleteBytes)
		add("who", "CPU time of who -A", milliseconds, whoCPU)
		add("ui", "CPU time of ui until it has loaded", milliseconds, uiCPU)
	}
	return rows
}

// keelsonctl returns the path of the peer's keelsonctl. That of a peer NAME=PATH is beside its binary.
func (p *peer) keelsonctl(ctx context.Context) (string, error) {
	if binary, err := os.Readlink(p.binary); err == nil {
		return filepath.Join(filepath.Dir(binary), "keelsonctl"), nil
	}
	path := filepath.Join(filepath.Dir(p.binary), "keelsonctl")
	if _, err := os.Stat(path); err == nil {
		return path, nil
	}
	return path, buildKeelsonctl(ctx, filepath.Dir(path))
}

// measureCommand measures a command of keelsonctl that connects to an endpoint. run runs it, and returns the row's
// value.
func (s *server) measureCommand(ctx context.Context, endpoint, line string, run func(*exec.Cmd) (float64, error)) (measurement, error) {
	program, err := s.peer.keelsonctl(ctx)
	if err != nil {
		return measurement{}, err
	}
	ctx, cancel := context.WithTimeout(ctx, commandTimeout)
	defer cancel()
	var stderr strings.Builder
	cmd := exec.CommandContext(ctx, program, append(strings.Fields(line), "--endpoints="+endpoint)...)
	cmd.Env = append(os.Environ(), "KUBECONFIG="+os.DevNull)
	cmd.Stderr = &stderr
	return s.metered(ctx, func() (float64, latencies, error) {
		value, err := run(cmd)
		if err != nil {
			return 0, nil, fmt.Errorf("keelsonctl %s: %w\n%s", line, err, &stderr)
		}
		return value, nil, nil
	})
}

// listsNames runs a command that must print so many names.
func listsNames(cmd *exec.Cmd, want int) error {
	output, err := cmd.Output()
	if names := strings.Fields(string(output)); err == nil && len(names) != want {
		return fmt.Errorf("the output has %q instead of %d names", names, want)
	}
	return err
}

const undeleteShop = "undelete ns/shop -o name"

func undeleteTime(ctx context.Context, s *server) (_ measurement, err error) {
	link, err := newDistantLink(ctx, s.addresses[0], laptopRoundTrip)
	if err != nil {
		return measurement{}, err
	}
	defer func() { err = errors.Join(err, link.Close()) }()
	return s.measureCommand(ctx, link.Addr().String(), undeleteShop, func(cmd *exec.Cmd) (float64, error) {
		start := time.Now()
		err := listsNames(cmd, 1+shopObjects)
		return inMilliseconds(time.Since(start)), err
	})
}

func undeleteReads(ctx context.Context, s *server) (measurement, error) {
	return s.growthOf(ctx, "grpc_server_started_total", undeleteShop, 1+shopObjects)
}

func undeleteBytes(ctx context.Context, s *server) (measurement, error) {
	return s.growthOf(ctx, "etcd_network_client_grpc_sent_bytes_total", "undelete cm/settings -n default -o name", 1)
}

// growthOf is the growth of one of the member's counters during a command that prints so many names.
func (s *server) growthOf(ctx context.Context, counter, line string, names int) (measurement, error) {
	return s.measureCommand(ctx, s.addresses[0], line, func(cmd *exec.Cmd) (float64, error) {
		before, err := s.metric(ctx, counter)
		if err != nil {
			return 0, err
		}
		if err := listsNames(cmd, names); err != nil {
			return 0, err
		}
		now, err := s.metric(ctx, counter)
		return now - before, err
	})
}

func whoCPU(ctx context.Context, s *server) (measurement, error) {
	return s.measureCommand(ctx, s.addresses[0], "who -A", func(cmd *exec.Cmd) (float64, error) {
		if err := cmd.Run(); err != nil {
			return 0, err
		}
		return cpuOf(cmd), nil
	})
}

// uiCPU ends ui when it prints its URL, which it does once it has read the history.
func uiCPU(ctx context.Context, s *server) (measurement, error) {
	return s.measureCommand(ctx, s.addresses[0], "ui", func(cmd *exec.Cmd) (float64, error) {
		stdout, err := cmd.StdoutPipe()
		if err != nil {
			return 0, err
		}
		if err := cmd.Start(); err != nil {
			return 0, err
		}
		_, err = bufio.NewReader(stdout).ReadString('\n')
		_ = cmd.Process.Signal(os.Interrupt) // it may have failed already
		if err := errors.Join(err, cmd.Wait()); err != nil {
			return 0, err
		}
		return cpuOf(cmd), nil
	})
}

// cpuOf returns the CPU time of a command that has ended, in milliseconds.
func cpuOf(cmd *exec.Cmd) float64 {
	return inMilliseconds(cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime())
}
