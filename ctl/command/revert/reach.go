// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package revert

import (
	"fmt"

	"github.com/spf13/cobra"

	"keelson.io/keelson/undo"
)

// kubectl and revert use one namespace unless they get -A. undelete --since looks at the whole cluster, because a
// mistake often reaches further than its user knows. But without -n or -A, it writes nothing outside the context's
// namespace, where other teams may have deleted objects on purpose.

// findContextNamespace sets contextNamespace. A user of the history service simply gets that namespace.
func (u *undelete) findContextNamespace(cmd *cobra.Command, args []string) {
	if len(args) > 0 || cmd.Flags().Changed("namespace") || u.AllNamespaces {
		return
	}
	// A command that only prints manifests needs no kubeconfig, and prepare reports a broken one otherwise.
	if namespace, err := u.kube.Namespace(); err == nil {
		u.Namespace = namespace
	}
	u.contextNamespace = u.Namespace
}

// checkReach refuses a plan that reaches beyond the context's namespace, and prints the command for each choice.
func (u *undelete) checkReach(w *work) error {
	if u.contextNamespace == "" || w.Scope.Namespace != "" {
		return nil
	}
	own := undo.Scope{Namespace: u.contextNamespace}
	var beyond []*undo.KeyHistory
	for _, s := range w.Steps {
		isToDo := s.IsOpen() || s.Trouble || s.IsOnlyUnprinted
		isMissing := s.Last().Deleted || s.IsPending()
		if isToDo && isMissing && !own.Has(s.Object.Namespace, undo.Target{Resource: s.Resource(), Name: s.Object.Name}) {
			beyond = append(beyond, s.KeyHistory)
		}
	}
	if len(beyond) == 0 {
		return nil
	}
	u.tellWhatToSave(w)
	u.refuse(w, fmt.Sprintf("you have passed neither -n nor -A, and the plan reaches beyond the namespace %q to %s", u.contextNamespace, whereAll(beyond)))
	say(u.Err, "To restore only what was deleted in that namespace, run:")
	w.Scope.Namespace = u.contextNamespace
	say(u.Err, "    %s", u.typedAgain(w, &obstacles{}, false))
	say(u.Err, "To restore what was deleted in the whole cluster, run:")
	w.Scope.Namespace = ""
	say(u.Err, "    %s", u.typedAgain(w, &obstacles{}, false))
	return errRefused
}
