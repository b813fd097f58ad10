// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package doctor

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"keelson.io/keelson/cmd/keelsonctl/internal/connect"
	"keelson.io/keelson/cmd/keelsonctl/internal/kubeadm"
	"keelson.io/keelson/cmd/keelsonctl/internal/settings"
	"keelson.io/keelson/internal/shell"
)

const kubeadmCheck = "kubeadm"

// checkKubeadm compares the static Pod of this node's member with what kubeadm would write.
func (c *clusterChecker) checkKubeadm(ctx context.Context) {
	m := c.Settings
	if m == nil {
		m, _ = settings.Read(settings.KubeadmFile) // most machines have none
	}
	if m == nil || !kubeadm.Manages(m) || c.stopped {
		return
	}
	i := slices.IndexFunc(c.Members, func(p *probedMember) bool {
		return p.status != nil && slices.Equal(p.peerURLs, m.InitialAdvertisePeerURLs.StringSlice())
	})
	if i < 0 { // the endpoints are another cluster's
		return
	}
	switch config, err := connect.Within(ctx, c.Connection.CommandTimeout, kubeadm.Read); {
	case errors.Is(err, kubeadm.ErrExternal):
	case err != nil:
		c.add(finding{levelWarning, kubeadmCheck, "", "kubeadm-config was not compared with the manifest: " + plain(err.Error()),
			"Run doctor again when the API server answers."})
	default:
		c.add(c.compareKubeadm(config, c.Members[i], m.Image())...)
	}
}

func (c *clusterChecker) compareKubeadm(config *kubeadm.Config, own *probedMember, image string) []finding {
	isEtcd := func(p *probedMember) bool { return p.Server == "etcd" }
	running, err := kubeadm.ParseImage(image)
	same := err == nil && running == config.Image()
	wantsKeelson := config.NamesKeelson() || (same && !isEtcd(own))
	f := finding{levelWarning, kubeadmCheck, own.Name, fmt.Sprintf("the manifest has %s, and kubeadm-config names %s", image, config.Image()),
		"Finish the upgrade or the migration on all nodes, or correct etcd.local by: " + kubeadm.EditCommand}
	switch {
	case !wantsKeelson && isEtcd(own):
		flags := config.RemoveOwnFlags()
		if len(flags) == 0 {
			return nil
		}
		f.Level = levelError
		f.Text += ", with extraArgs with which etcd does not start: " + strings.Join(flags, " ")
	case same:
		return []finding{{levelOK, kubeadmCheck, own.Name, "kubeadm-config names the image of the manifest", ""}}
	case !wantsKeelson:
		f.Text += ". 'kubeadm upgrade' would skip the member and the renewal of its certificates, or install an etcd that does not start"
		if !slices.ContainsFunc(c.Members, isEtcd) {
			f.Level = levelError
			f.Do = "Run this, which restarts nothing: keelsonctl migrate run --restart --image " + shell.Quote(image)
		}
	}
	return []finding{f}
}
