// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package snapshot

import (
	"fmt"
	"slices"
	"strings"

	"go.etcd.io/etcd/client/pkg/v3/types"

	"keelson.io/keelson/backup/archive"
	"keelson.io/keelson/internal/cmdline"
)

// moveMembers sets --initial-cluster to the list in the member's settings, if the restored members lack this one: the
// cluster is restored on new machines. Otherwise the restored members count. Each node of kubeadm lists only those that
// have come before it, and such lists would bootstrap several clusters.
func (a *app) moveMembers(r *restoration, members []archive.Member) error {
	c := &r.cluster
	if a.Settings == nil || c.Alone || r.flags.Changed("initial-cluster") {
		return nil
	}
	addressed := r.flags.Changed("initial-advertise-peer-urls")
	isThis := func(name string, urls []string) bool {
		if name != c.Name {
			return false
		}
		if !addressed { // the flag's default says nothing of this member
			return true
		}
		return slices.Equal(slices.Sorted(slices.Values(urls)), slices.Sorted(slices.Values(c.AdvertisePeerURLs)))
	}
	voters := slices.DeleteFunc(slices.Clone(members), func(m archive.Member) bool { return m.Name == "" || m.Learner })
	if slices.ContainsFunc(voters, func(m archive.Member) bool { return isThis(m.Name, m.PeerURLs) }) {
		return nil
	}
	list, err := types.NewURLsMap(strings.Join(cmdline.Split(a.Settings.InitialCluster), ","))
	own := list[c.Name]
	listsThis := err == nil && own != nil && isThis(c.Name, own.StringSlice())
	if listsThis && len(list) >= len(voters) {
		if len(list) > 1 {
			a.Warn(fmt.Sprintf("the backups have no member %s with this node's address, so the members are taken from %s. "+
				"If the restore prints different members on another node, pass --initial-cluster there", c.Name, a.Settings.File))
		}
		return r.flags.Set("initial-cluster", list.String())
	}
	if len(voters) <= 1 {
		return nil // this member takes its place
	}
	return fmt.Errorf("cannot determine the members of the restored cluster. None of the %d members in the backups has this node's name "+
		"(%s) and address. The --initial-cluster in %s cannot be used either, because it lists too few members or omits this node. "+
		"Pass the same --initial-cluster on all nodes, or restore one node with --alone",
		len(voters), c.Name, a.Settings.File)
}
