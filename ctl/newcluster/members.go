// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package newcluster

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"keelson.io/keelson/backup/archive"
	"keelson.io/keelson/internal/cmdline"
)

// Inherit returns the cluster with the token and the members of an old one, as far as no flag says otherwise.
func (c Cluster) Inherit(flags *pflag.FlagSet, token string, members []archive.Member) (Cluster, error) {
	if !flags.Changed("initial-cluster-token") && token != "" {
		c.Token = token
	}
	urls := map[string][]string{}
	var names []string
	add := func(name string, more ...string) {
		urls[name] = append(urls[name], more...)
		if !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	if flags.Changed("initial-cluster") {
		for _, member := range cmdline.Split(c.Members) {
			name, url, _ := strings.Cut(member, "=")
			add(cmdline.Clean(name), cmdline.Clean(url))
		}
	} else {
		for _, m := range members {
			if m.Name == "" { // it has never run
				continue
			}
			isOnlyMember := c.Alone && m.Name == c.Name
			if m.Learner && !isOnlyMember { // it may never catch up, so it bootstraps a cluster only by itself
				continue
			}
			if urls[m.Name] != nil {
				return c, fmt.Errorf("two members of the original cluster had the same name, %q. "+
					"List the members of the new cluster with --initial-cluster", m.Name)
			}
			add(m.Name, m.PeerURLs...)
		}
	}
	slices.Sort(names)
	if !flags.Changed("name") && len(names) == 1 {
		c.Name = names[0]
	}
	inheritsNoPeers := len(names) <= 1 && !flags.Changed("initial-cluster")
	alone := c.Alone || inheritsNoPeers
	hasOwnURLs := flags.Changed("initial-advertise-peer-urls")
	mayHaveNewName := alone && hasOwnURLs
	switch {
	case len(names) == 0 && !hasOwnURLs:
		return c, errors.New("the backups do not record any member's name or peer URL. Pass --name and --initial-advertise-peer-urls")
	case urls[c.Name] == nil && !mayHaveNewName:
		return c, fmt.Errorf("--name %q is not one of the cluster's members (%s). Pass one of these names, "+
			"or list all members with --initial-cluster", c.Name, strings.Join(names, ", "))
	case !hasOwnURLs:
		c.AdvertisePeerURLs = urls[c.Name]
	}
	if alone {
		names = []string{c.Name}
		urls[c.Name] = c.AdvertisePeerURLs
	}
	var all []string
	for _, name := range names {
		for _, url := range urls[name] {
			all = append(all, name+"="+url)
		}
	}
	c.Members = strings.Join(all, ",")
	return c, nil
}
