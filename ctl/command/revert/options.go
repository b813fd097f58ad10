// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package revert

import (
	"time"

	"github.com/spf13/cobra"

	"keelson.io/keelson/ctl/gather"
	"keelson.io/keelson/ctl/history"
	"keelson.io/keelson/ctl/kube"
)

// options are the flags that all three commands have.
type options struct {
	kube           kube.Flags
	apply, partial bool
	otherCluster   bool
	wait           time.Duration
	fallback       string
	until          string
	// Only undo has these.
	pauses, withoutPause, swapsDisks, assumesStopped bool
	gather.Filters
}

func (o *options) addFlags(cmd *cobra.Command) {
	f := cmd.Flags()
	f.StringVar(&o.until, "until", "", "Undo only what happened up to this point in time.")
	f.StringVarP(&o.Selector, "selector", "l", "", "Label selector to filter on, such as app=web,tier!=db.")
	f.StringSliceVar(&o.Exclude, "exclude", nil, "Objects to skip: TYPE or TYPE/NAME.")
	f.StringSliceVar(&o.Include, "include", nil, "Objects to include that are skipped by default: TYPE or TYPE/NAME.")
	f.StringSliceVar(&o.RestoreStatus, "restore-status", nil,
		"Deleted custom resources to restore with their old status: TYPE or TYPE/NAME. Stop their operator first.")
	f.StringSliceVar(&o.WithoutStatus, "without-status", nil,
		"Deleted custom resources to restore without their status, even beside a bound PVC: TYPE or TYPE/NAME.")
	f.BoolVar(&o.apply, "apply", false, "Apply the changes through kube-apiserver.")
	f.BoolVar(&o.partial, "partial", false, "Perform the remaining steps even if some are blocked or fail.")
	f.StringVar(&o.fallback, "fallback", "", "Backup location from which to read versions that are missing from the history.")
	f.DurationVar(&o.wait, "wait", time.Minute, "How long to wait for a deletion to finish, for a CRD to be served, or for a webhook that is down.")
	o.kube.AddFlags(f)
	f.BoolVar(&o.otherCluster, "other-cluster", false, "Skip the check that the kubeconfig's cluster runs on this store.")
}

// applies says whether the command talks to kube-apiserver.
func (o *options) applies() bool { return o.apply || o.kube.DryRun() }

// takeNamespace takes the namespace of the kubeconfig's context, as kubectl does, unless a flag names one.
func (o *options) takeNamespace(cmd *cobra.Command, r *history.Reader) (err error) {
	if !cmd.Flags().Changed("namespace") && !r.AllNamespaces {
		r.Namespace, err = o.kube.Namespace()
	}
	return err
}
