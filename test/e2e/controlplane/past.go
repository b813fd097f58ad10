// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package controlplane

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"keelson.io/keelson/test/e2e/proc"
)

// Past is a running "keelsonctl serve".
type Past struct {
	*proc.Process
	URL, LogPath string
	// Kubeconfig is the path of the administrator's. It is empty with --delegate.
	Kubeconfig string
}

var (
	announcedAddress    = regexp.MustCompile(`(?:--server https://|msg=serving address=)([\d.:]+)`)
	announcedKubeconfig = regexp.MustCompile(`export KUBECONFIG=(.*)\n|msg=serving .*\n`)
)

// ServePast runs "keelsonctl serve" with its log file in a directory, and returns when it listens. The caller stops it.
func ServePast(ctx context.Context, keelsonctl, dir string, args ...string) (*Past, error) {
	p := &Past{LogPath: filepath.Join(dir, "serve.log")}
	var err error
	p.Process, err = proc.Start(proc.Spec{Name: "keelsonctl serve", Binary: keelsonctl, Args: append([]string{"serve"}, args...), LogPath: p.LogPath})
	if err != nil {
		return nil, err
	}
	err = await(ctx, "waiting for keelsonctl serve", p.Process, func(context.Context) error {
		log, err := os.ReadFile(p.LogPath)
		kubeconfig := announcedKubeconfig.FindSubmatch(log)
		if kubeconfig == nil {
			return errors.Join(err, errors.New("it has not said where it listens"))
		}
		p.URL = "https://" + string(announcedAddress.FindSubmatch(log)[1])
		p.Kubeconfig = string(kubeconfig[1])
		return nil
	})
	if err != nil {
		return nil, errors.Join(err, p.Stop(context.WithoutCancel(ctx)))
	}
	return p, nil
}

// MemberFlags are the flags with which keelsonctl reaches the store.
func (d *Datastore) MemberFlags() []string {
	return append([]string{"--endpoints=" + strings.Join(d.ClientURLs(), ",")}, d.toolFlags...)
}
