// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package host

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"keelson.io/keelson/ctl/settings"
	"keelson.io/keelson/datadir"
	"keelson.io/keelson/internal/fsutil"
)

// hasSecondMember says whether keelson.service runs, and nobody has said that it is meant to beside another member.
func hasSecondMember(ctx context.Context) bool {
	return !settings.HasTwoMembers() && isActive(ctx, settings.KeelsonUnit)
}

// IsTakenOver says whether settings.TakeoverFile names the member.
func (n *Node) IsTakenOver() bool {
	members, _ := settings.ReadTakeovers(settings.TakeoverFile) // RecordTakeover reports the error
	return slices.Contains(members, n.member.String())
}

// RecordTakeover adds the member to settings.TakeoverFile if it runs keelson, and removes it if it runs etcd.
func (n *Node) RecordTakeover(ctx context.Context, runs datadir.Kind) error {
	members, err := settings.ReadTakeovers(settings.TakeoverFile)
	if err != nil {
		return err
	}
	own := n.member.String()
	members = slices.DeleteFunc(members, func(member string) bool { return member == own })
	// A keelson.service that serves beside a static Pod must be able to start again.
	if runs == datadir.Keelson && own != settings.KeelsonUnit && !hasSecondMember(ctx) {
		members = append(members, own)
	}
	if len(members) == 0 {
		return errors.Join(os.RemoveAll(settings.TakeoverFile), fsutil.Sync(filepath.Dir(settings.TakeoverFile)))
	}
	return fsutil.Replace(settings.TakeoverFile, []byte(strings.Join(members, "\n")+"\n"), 0o644)
}

// The drop-in of keelson-rehearse.service for a member in another unit. Its backups belong to that unit's user, who may
// not be allowed to read the unit's environment files.
const (
	rehearsalUnit     = "keelson-rehearse.service"
	rehearsalDropIn   = "keelsonctl-member.conf"
	rehearsalTemplate = `# Written by keelsonctl migrate, because the member is %s.
[Service]
Environment=FIND_MEMBER=yes
User=%s
Group=%s
CapabilityBoundingSet=CAP_DAC_OVERRIDE
AmbientCapabilities=CAP_DAC_OVERRIDE
`
)

// PointRehearsal makes keelson-rehearse.service test the backups of a unit that was taken over, until its rollback.
func (n *Node) PointRehearsal(ctx context.Context, runs datadir.Kind) error {
	u, isUnit := n.member.(*unit)
	if !isUnit || u.Name == settings.KeelsonUnit {
		return nil
	}
	path := settings.DropIn(rehearsalUnit, rehearsalDropIn)
	if runs == datadir.Etcd {
		return writeDropIn(ctx, path, "")
	}
	owner, err := u.show(ctx, "User", "Group")
	if err != nil {
		return err
	}
	return writeDropIn(ctx, path, fmt.Sprintf(rehearsalTemplate, u, owner["User"], owner["Group"]))
}
