// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package doctor

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"keelson.io/keelson/ctl/connect"
	"keelson.io/keelson/ctl/host"
	"keelson.io/keelson/ctl/settings"
	"keelson.io/keelson/internal/cmdline"
)

const kubeadmCheck = "kubeadm"

// checkKubeadm compares the static Pod of this node's member with what kubeadm would write.
func (c *clusterChecker) checkKubeadm(ctx context.Context) {
	m := c.Settings
	if m == nil {
		m, _ = settings.Read(settings.KubeadmFile) // most machines have none
	}
	if m == nil || !host.KubeadmManages(m) || c.stopped {
		return
	}
	i := slices.IndexFunc(c.Members, func(p *probedMember) bool {
		return p.status != nil && slices.Equal(p.peerURLs, m.InitialAdvertisePeerURLs.StringSlice())
	})
	if i < 0 { // the endpoints are another cluster's
		return
	}
	switch config, err := connect.Within(ctx, c.Connection.CommandTimeout, host.ReadKubeadmConfig); {
	case errors.Is(err, host.ErrExternalEtcd):
	case err != nil:
		c.add(finding{levelWarning, kubeadmCheck, "", "kubeadm-config was not compared with the manifest: " + plain(err.Error()),
			"Run doctor again once kubectl works. A kube-apiserver that has just started may reject requests for a while."})
	default:
		c.add(c.compareKubeadm(ctx, config, c.Members[i], m.Image())...)
	}
}

func (c *clusterChecker) compareKubeadm(ctx context.Context, config *host.KubeadmConfig, own *probedMember, image string) []finding {
	isEtcd := func(p *probedMember) bool { return p.Server == "etcd" }
	running, err := host.ParseImage(image)
	same := err == nil && running == config.Image()
	wantsKeelson := config.NamesKeelson() || (same && !isEtcd(own))
	f := finding{levelWarning, kubeadmCheck, own.Name,
		fmt.Sprintf("the static Pod manifest uses the image %s, and kubeadm-config specifies %s", image, config.Image()),
		"Finish the upgrade or the migration on all nodes, or correct etcd.local with: " + host.EditKubeadmConfig}
	switch {
	case !wantsKeelson && isEtcd(own):
		flags := config.RemoveOwnFlags()
		if len(flags) == 0 {
			return c.compareEtcdImage(ctx, config, own.Name, image)
		}
		f.Level = levelError
		f.Text += ". Its extraArgs contain flags that keep etcd from starting: " + strings.Join(flags, " ")
	case same:
		return []finding{{levelOK, kubeadmCheck, own.Name, "kubeadm-config specifies the same image as the static Pod manifest", ""}}
	case !wantsKeelson:
		f.Text += ". 'kubeadm upgrade' would skip the member and the renewal of its certificates, or install an etcd that does not start"
		if !slices.ContainsFunc(c.Members, isEtcd) {
			f.Level = levelError
			f.Do = "Update kubeadm-config with this command, which restarts nothing: keelsonctl migrate run --restart --image " + cmdline.Quote(image)
		}
	}
	return []finding{f}
}

// compareEtcdImage compares the releases of etcd. kubeadm's own may be the newer one, as before each upgrade.
func (c *clusterChecker) compareEtcdImage(ctx context.Context, config *host.KubeadmConfig, member, image string) []finding {
	running, errRunning := host.ParseImage(image)
	next, errNext := connect.Within(ctx, c.Connection.CommandTimeout, config.EtcdImage)
	f := finding{levelOK, kubeadmCheck, member,
		fmt.Sprintf("the static Pod manifest uses the image %s, and kubeadm-config leads to %s", image, next), ""}
	switch err := cmp.Or(errRunning, errNext); {
	case err != nil:
		f.Level = levelWarning
		f.Text = "kubeadm-config was not compared with the manifest: " + plain(err.Error())
		f.Do = "Check that the etcd image in 'kubeadm config images list' is not older than the running etcd."
	case next.IsOlderThan(running):
		f.Level = levelWarning
		f.Text += ". 'kubeadm join' would install an etcd that may be too old to join, " +
			"and 'kubeadm upgrade' would skip the member and the renewal of its certificates"
		f.Do = fmt.Sprintf("Set imageRepository: %s and imageTag: %s in etcd.local with: %s",
			running.Repository, running.Tag, host.EditKubeadmConfig)
	case running.IsOlderThan(next) && config.Image().Tag != "":
		f.Level = levelWarning
		f.Do = "Finish the upgrade on all nodes, or correct etcd.local with: " + host.EditKubeadmConfig
	}
	return []finding{f}
}
