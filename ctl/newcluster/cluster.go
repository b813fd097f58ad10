// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package newcluster

import (
	"context"
	"errors"

	"github.com/spf13/pflag"

	"keelson.io/keelson/backup/archive"
	"keelson.io/keelson/ctl/fill"
	"keelson.io/keelson/datadir"
	"keelson.io/keelson/raftlog/disk"
	"keelson.io/keelson/server/bootstrap"
)

// Cluster describes the cluster that a command founds. Flags and defaults are etcdutl's.
type Cluster struct {
	bootstrap.InitialCluster
	// Alone makes Inherit leave the other members out.
	Alone bool
}

func (c *Cluster) AddFlags(f *pflag.FlagSet) {
	f.StringVar(&c.Name, "name", "default", "Name of this member.")
	f.StringVar(&c.Members, "initial-cluster", "default=http://localhost:2380",
		"Initial members of the new cluster, as NAME=PEER_URL,...")
	f.StringVar(&c.Token, "initial-cluster-token", "etcd-cluster", "Name of the new cluster.")
	f.StringSliceVar(&c.AdvertisePeerURLs, "initial-advertise-peer-urls", []string{"http://localhost:2380"},
		"Peer URLs of this member.")
}

// Fill fills the directories and the identity of the member that bootstraps a cluster.
//
// Some values only replace a flag's default, so that the backups come first. Nodes must agree on the token, and one
// that has joined may have none. Settings without peer URLs may be those of a member that no longer needed them.
func (c *Cluster) Fill(f *fill.Filler) error {
	const urls = "initial-advertise-peer-urls"
	m := f.Member
	err := errors.Join(f.Directories(), f.SetDefault("initial-cluster-token", m.InitialClusterToken), f.SetDefault("name", m.Name))
	isAnother := m.Known("name") == nil && c.Name != m.Name
	if isAnother {
		return err
	}
	if !m.Given[urls] {
		return errors.Join(err, f.Need(urls, urls))
	}
	return errors.Join(err, f.Set("name", c.Name), f.Take(urls, urls, m.InitialAdvertisePeerURLs.String()))
}

// Founding returns the cluster for a store that keeps its revision.
func (c *Cluster) Founding(ctx context.Context) (datadir.Founding, error) {
	identity, err := c.Identity(ctx)
	return datadir.Founding{
		Identity: disk.Identity{ClusterID: identity.ClusterID, MemberID: identity.MemberID},
		Founders: identity.Peers,
	}, err
}

// FoundingFrom returns the cluster for a copy of a source. If the source is a running cluster, its id changes that of
// the copy. Otherwise a copy at the address of an old member could have the identity of that member, and the other old
// members would replace its content by theirs.
func (c *Cluster) FoundingFrom(ctx context.Context, sourceID string) (datadir.Founding, error) {
	founding, err := c.Founding(ctx)
	if sourceID != "" {
		founding.ClusterID = uint64(archive.ID(founding.ClusterID).Derive([]byte(sourceID)))
	}
	return founding, err
}
