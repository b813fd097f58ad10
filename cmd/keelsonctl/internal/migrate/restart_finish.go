// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package migrate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/util/wait"

	"keelson.io/keelson/cmd/datadir"
	"keelson.io/keelson/cmd/keelsonctl/internal/kubeadm"
	"keelson.io/keelson/cmd/keelsonctl/internal/settings"
)

// finish tells those who must know the member's new program. The member serves, so a failure is only a warning. A
// repeated command gets here without a restart.
func (s *swap) finish(ctx context.Context) {
	s.node.Say("The member runs %s. Run the same command on each other node, one after the other.", s.program.Kind)
	if err := errors.Join(s.node.RecordTakeover(ctx, s.program.Kind), s.node.PointRehearsal(ctx, s.program.Kind)); err != nil {
		s.Warn(fmt.Sprint("repeat the command, or keelson.service and keelson-rehearse.service won't know the member: ", err))
	}
	switch {
	case !kubeadm.Manages(s.node.Settings):
	case s.program.Kind == datadir.Keelson:
		s.setKubeadmImage(ctx)
	default:
		s.resetKubeadmImage(ctx)
	}
}

func (s *swap) warnOfPackage() {
	unit := s.node.Settings.Unit()
	if s.program.Kind != datadir.Keelson || unit == nil || unit.Name == settings.KeelsonUnit {
		return
	}
	s.Warn(fmt.Sprintf("keep etcd's package installed: %s stays the member's unit, and 'apt purge etcd-server' deletes /var/lib/etcd, "+
		"also with keelson's data in it. To remove the package, first follow %s", unit.Name, settings.MoveGuide))
}

// setKubeadmImage waits for the last node: an upgrade would take over the others without the checks of this command.
func (s *swap) setKubeadmImage(ctx context.Context) {
	image, err := kubeadm.ParseImage(s.program.Image)
	if err != nil {
		s.Warn(fmt.Sprintf("%v. Then repeat the command, or set it in etcd.local by: %s", err, kubeadm.EditCommand))
		return
	}
	others, err := s.node.NotKeelson(ctx)
	if len(others) > 0 {
		s.node.Say("kubeadm-config gets the image when this command finds keelson on all nodes. Not yet on: %s.", strings.Join(others, ", "))
		return
	}
	if err == nil {
		err = s.changeKubeadm(ctx, func(c *kubeadm.Config) { c.SetImage(image) })
	}
	if err != nil {
		s.Warn(fmt.Sprintf("repeat the command, or set imageRepository: %s and imageTag: %s in etcd.local by: %s. kubeadm-config was not changed: %v",
			image.Repository, image.Tag, kubeadm.EditCommand, err))
	}
}

// resetKubeadmImage does not wait for the last node: an upgrade would take this one over again. The image of the
// time before the takeover may be too old to join the cluster, so kubeadm gets the one that runs.
func (s *swap) resetKubeadmImage(ctx context.Context) {
	before, _ := kubeadm.ParseImage(s.node.Settings.Image()) // what kubeadm can't write is not in its ConfigMap
	wasKeelson := s.job.Trial != nil && !s.job.Trial.Unchanged
	started, unnamed := kubeadm.ParseImage(s.program.Image)
	var flags []string
	err := s.changeKubeadm(ctx, func(c *kubeadm.Config) {
		if c.NamesKeelson() || (wasKeelson && c.Image() == before) {
			c.ResetImage()
		}
		if unnamed == nil {
			c.Pin(started)
		}
		flags = c.RemoveOwnFlags()
	})
	switch {
	case err != nil:
		s.Warn(fmt.Sprintf("repeat the command, or set etcd's imageRepository and imageTag in etcd.local, and remove keelson's extraArgs, by: %s. "+
			"kubeadm-config was not changed: %v", kubeadm.EditCommand, err))
	case unnamed != nil:
		s.Warn(fmt.Sprintf("kubeadm may install an etcd that is too old to join: %v. Then set it in etcd.local by: %s", unnamed, kubeadm.EditCommand))
	default:
		s.node.Say("'kubeadm upgrade' keeps the imageTag of etcd.local. Remove it before an upgrade whose own etcd is as new.")
	}
	if err == nil && len(flags) > 0 {
		s.node.Say("kubeadm-config has lost the extraArgs that etcd lacks: %s", strings.Join(flags, " "))
	}
	const patches = "remove keelson's patches before the next 'kubeadm upgrade', because etcd does not start with keelson's flags"
	if files := kubeadm.OwnPatches(kubeadm.PatchesDir); len(files) > 0 {
		s.Warn(patches + ": " + strings.Join(files, " "))
	} else {
		s.node.Say("If you give kubeadm other --patches than %s, %s.", kubeadm.PatchesDir, patches)
	}
}

// kubeadmLimit is the time for a load balancer to find the restarted API server.
const kubeadmLimit = 20 * time.Second

func (s *swap) changeKubeadm(ctx context.Context, change func(*kubeadm.Config)) error {
	var failure error
	ended := wait.PollUntilContextTimeout(ctx, time.Second, kubeadmLimit, true, func(ctx context.Context) (bool, error) {
		c, err := kubeadm.Read(ctx)
		if errors.Is(err, kubeadm.ErrExternal) {
			return true, nil
		}
		if err == nil {
			change(c)
			err = c.Save(ctx)
		}
		if err == nil {
			s.node.Say("The ConfigMap kubeadm-config names %s.", c.Image())
		}
		failure = cmp.Or(failure, err)
		return err == nil, nil
	})
	if ended != nil {
		return cmp.Or(failure, ended)
	}
	return nil
}
